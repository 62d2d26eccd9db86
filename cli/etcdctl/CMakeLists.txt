find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)

lockstep_library(etcdctl
  SOURCES answer_fields.cc answer_json.cc auth_commands.cc check_commands.cc cluster_commands.cc commands.cc console.cc contest.cc definition.cc endpoint_commands.cc ids.cc kv_commands.cc lease_commands.cc
    lease_keeper.cc load.cc lock_commands.cc member_commands.cc mirror_command.cc status_command.cc watch_command.cc watch_words.cc watcher.cc
  HEADERS answer_fields.h answer_json.h commands.h console.h contest.h definition.h each_endpoint.h ids.h lease_keeper.h load.h watch_words.h watcher.h
  DEPS lockstep_cli lockstep_partition_commands lockstep_arguments lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_kv_proto
  LIBS absl::status absl::statusor absl::strings CLI11::CLI11 Boost::json)
