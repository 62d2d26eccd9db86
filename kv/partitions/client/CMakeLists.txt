lockstep_library(ranges_client
  SOURCES client.cc partition_client.cc transaction.cc
  HEADERS client.h connected.h transaction.h
  DEPS lockstep_base lockstep_runtime lockstep_edge lockstep_client lockstep_ranges_proto
  LIBS absl::status absl::statusor absl::strings absl::function_ref)
