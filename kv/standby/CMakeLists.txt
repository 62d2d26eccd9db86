lockstep_library(kv_standby
  SOURCES etcd_promotion.cc etcd_source.cc follower.cc follower_switch.cc revision_reader.cc snapshot_load.cc standby_group.cc
    standby_module.cc
  HEADERS etcd_promotion.h etcd_source.h follower.h revision_reader.h snapshot_load.h standby_group.h standby_module.h
  DEPS lockstep_base lockstep_client lockstep_edge lockstep_fiber lockstep_health lockstep_kv_api lockstep_kv_backup lockstep_kv_proto
    lockstep_kv_state lockstep_node lockstep_runtime
  LIBS absl::cleanup absl::function_ref absl::status absl::statusor absl::strings)
