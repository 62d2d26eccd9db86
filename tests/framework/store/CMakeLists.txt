find_package(rapidcheck REQUIRED)

lockstep_test(store_test
  SOURCES background_yield_test.cc bank_machine_test.cc deferred_rows_test.cc differential_test.cc file_cuts_test.cc memtable_test.cc write_overlay_test.cc ordered_store_test.cc persistent_map_test.cc plain_files_test.cc rocks_examination_test.cc rocks_space_test.cc rocks_store_test.cc scan_compaction_test.cc
          inline_reads_test.cc tombstone_budget_test.cc store_testing.cc rocks_purge_test.cc rewrite_turn_test.cc
  DEPS failing_files lockstep_bank_example lockstep_store
  LIBS rapidcheck rapidcheck_gtest MUTANTS)
