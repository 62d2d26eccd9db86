find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(kv_undo
  SOURCES archive_replay.cc archived_history.cc collected_changes.cc history.cc keyspace_history.cc keyspace_recorder.cc kubernetes_objects.cc
    partition_history.cc partition_recorder.cc undo.cc
  HEADERS archive_replay.h archived_history.h change_recorder.h collected_changes.h history.h keyspace_history.h kubernetes_objects.h partition_history.h undo.h
  DEPS lockstep_backups lockstep_base lockstep_fiber lockstep_kv_migration lockstep_kv_proto lockstep_kv_state lockstep_node lockstep_ranges_client
    lockstep_ranges_proto lockstep_ranges_state lockstep_recovery
  LIBS absl::function_ref absl::status absl::statusor absl::strings absl::time Boost::json protobuf::libprotobuf)
