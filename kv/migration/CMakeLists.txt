lockstep_library(kv_migration
  SOURCES lease_copy.cc live_copy.cc steady_client.cc write_batch.cc
  HEADERS lease_copy.h live_copy.h steady_client.h write_batch.h
  DEPS lockstep_base lockstep_fiber lockstep_kv_proto lockstep_client
  LIBS absl::status absl::statusor absl::strings)
