find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(kv_undo
  SOURCES history.cc keyspace_history.cc kubernetes_objects.cc partition_history.cc undo.cc
  HEADERS history.h keyspace_history.h kubernetes_objects.h partition_history.h undo.h
  DEPS lockstep_base lockstep_fiber lockstep_kv_migration lockstep_kv_proto lockstep_kv_state lockstep_ranges_client lockstep_ranges_proto
  LIBS absl::function_ref absl::status absl::statusor absl::strings absl::time Boost::json protobuf::libprotobuf)
