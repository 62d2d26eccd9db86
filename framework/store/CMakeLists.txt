find_package(RocksDB CONFIG REQUIRED)

lockstep_library(store
  SOURCES current_file.cc file_cuts.cc flush_marker.cc hashed_skip_list.cc manifest_check.cc memory_store.cc metadata_files.cc persistent_map.cc plain_files.cc real_env.cc rocks_database.cc rocks_env.cc rocks_errors.cc rocks_examination.cc rocks_files.cc rocks_options.cc rocks_purge.cc rocks_reader.cc rocks_store.cc
          background_yield.cc deferred_rows.cc rocks_view.cc rocks_memtable.cc scan_compaction.cc sealed_env.cc
          fenced_files.cc pinned_files.cc redirected_files.cc rewritable_rocks.cc rewrite_turn.cc block_cache.cc row_cache.cc inline_reads.cc tombstone_budget.cc
          rocks_transaction.cc spill_files.cc spilled_changes.cc table_check.cc torn_manifest.cc unchanged_files.cc write_overlay.cc fork_safety.cc
  HEADERS current_file.h file_cuts.h flush_marker.h manifest_check.h manifest_records.h memory_store.h mutants.h persistent_map.h plain_files.h real_env.h rocks_database.h rocks_env.h rocks_errors.h rocks_files.h rocks_options.h rocks_purge.h rocks_reader.h rocks_store.h
          rocks_transaction.h sealed_env.h sealed_format.h sealed_pages.h spill_files.h spilled_changes.h table_check.h torn_manifest.h
          background_yield.h deferred_rows.h rocks_view.h hashed_skip_list.h prefetch.h rocks_memtable.h scan_compaction.h write_overlay.h
          fenced_files.h fork_safety.h pinned_files.h rewritable_rocks.h rewrite_turn.h rocks_version.h
          block_cache.h row_cache.h inline_reads.h tombstone_budget.h tunables.h unchanged_files.h unlisted_tables.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_runtime
  LIBS absl::status absl::statusor absl::strings absl::btree absl::cleanup absl::function_ref absl::inlined_vector
       RocksDB::rocksdb-shared)
