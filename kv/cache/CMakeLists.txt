lockstep_library(kv_cache
  SOURCES key_cache.cc member_connection.cc range_copy.cc refresher.cc
  HEADERS member_connection.h range_copy.h refresher.h
  DEPS lockstep_base lockstep_fiber lockstep_client lockstep_kv_proto
  LIBS absl::status absl::statusor absl::strings)
