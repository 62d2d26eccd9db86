lockstep_library(kv_migration
  SOURCES access_check.cc compaction_copy.cc lease_copy.cc lease_expiry.cc live_copy.cc source_history.cc steady_client.cc target_keys.cc
    write_batch.cc
  HEADERS access_check.h compaction_copy.h lease_copy.h lease_expiry.h live_copy.h source_history.h steady_client.h target_keys.h write_batch.h
  DEPS lockstep_base lockstep_fiber lockstep_edge lockstep_kv_proto lockstep_client
  LIBS absl::btree absl::status absl::statusor absl::strings)
