lockstep_library(ranges_backup
  SOURCES chain.cc chain_writer.cc change_file.cc restore.cc
  HEADERS chain.h chain_writer.h change_file.h restore.h
  DEPS lockstep_base lockstep_runtime lockstep_backups lockstep_ranges_client lockstep_ranges_proto
  LIBS absl::status absl::statusor absl::strings absl::str_format absl::time absl::function_ref)
