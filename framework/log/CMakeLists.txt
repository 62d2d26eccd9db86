lockstep_library(log
  SOURCES flipped_bit.cc log.cc log_ballots.cc log_entries.cc log_keeper.cc log_read.cc log_recovery.cc log_repair.cc log_replay.cc
          log_scan.cc log_scrub.cc log_seal.cc log_segments.cc segment_cache.cc sync_mark.cc
  HEADERS archive_keeper.h entry_records.h flipped_bit.h log.h log_ballots.h log_entries.h log_format.h log_keeper.h log_names.h log_read.h log_recovery.h
          log_repair.h log_replay.h log_scan.h log_scrub.h log_seal.h log_segments.h marks.h mutants.h pace.h sealed_repair.h segment_cache.h sync_mark.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_raft lockstep_wire
  LIBS absl::cleanup absl::status absl::statusor absl::strings)
