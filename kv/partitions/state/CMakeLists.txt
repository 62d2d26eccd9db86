lockstep_library(ranges_state
  SOURCES garbage.cc invariants.cc lock_table.cc part.cc partition_machine.cc reading.cc rows.cc settlement.cc versions.cc vote_book.cc
    deleted_runs.cc expansion.cc optimistic_locks.cc tombstones.cc export.cc transfer.cc usage.cc write_journal.cc
  HEADERS garbage.h invariants.h lock_table.h marks.h mutants.h part.h partition_machine.h partition_state.h reading.h rows.h settlement.h
    versions.h vote_book.h deleted_runs.h expansion.h optimistic_locks.h tombstones.h export.h transfer.h usage.h write_journal.h
    spans.h
  DEPS lockstep_base lockstep_machine lockstep_ranges_proto
  LIBS absl::status absl::statusor absl::strings absl::function_ref)
target_sources(lockstep_ranges_state PRIVATE changes.cc PUBLIC FILE_SET HEADERS FILES changes.h)
