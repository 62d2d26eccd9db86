lockstep_library(kv
  SOURCES auth_token_flag.cc auto_compaction.cc compaction_schedule.cc corruption_check.cc etcd_metrics.cc
    http_side.cc kv_node.cc kv_settings.cc
    keyspace_conditions.cc
  HEADERS auth_token_flag.h auto_compaction.h compaction_schedule.h corruption_check.h etcd_metrics.h http_side.h
    kv_node.h kv_settings.h mutants.h
    keyspace_conditions.h
  DEPS lockstep_base lockstep_fiber lockstep_node lockstep_kv_api lockstep_kv_state lockstep_kv_proto lockstep_edge
    lockstep_gateway lockstep_kv_gateway lockstep_wire lockstep_health
  LIBS absl::status absl::statusor absl::strings absl::time)
