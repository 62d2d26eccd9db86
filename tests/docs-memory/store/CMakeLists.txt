lockstep_test(docs_universe_test
  SOURCES shrink_test.cc universe_test.cc
  DEPS lockstep_docs_testing lockstep_sim_interpose
  LIBS GTest::gmock
  MUTANTS)
lockstep_test(docs_store_test
  SOURCES audit_test.cc erase_test.cc group_commit_test.cc index_builder_test.cc names_test.cc past_test.cc pick_test.cc plan_test.cc policy_test.cc published_state_test.cc revision_test.cc snapshot_test.cc
    store_log_test.cc store_rows_test.cc store_test.cc sync_test.cc text_test.cc unit_of_work_test.cc violations_test.cc weaknesses_test.cc
    purge_crash_test.cc
  DEPS lockstep_docs_simulated_rows lockstep_sim_interpose
  LIBS GTest::gmock
  MUTANTS)
lockstep_test(docs_checked_store_test
  SOURCES checked_store.cc damaged_rows_test.cc encoding_test.cc expiry_test.cc find_test.cc index_life_test.cc kept_history_test.cc
    read_error_test.cc receipts_test.cc store_life_test.cc sync_queue_test.cc text_migration_test.cc vector_search_test.cc write_result_test.cc
  DEPS lockstep_docs_simulated_rows lockstep_sim_interpose
  LIBS GTest::gmock)

lockstep_test(docs_small_limits_test
  SOURCES small_limits_test.cc
  DEPS lockstep_docs_testing lockstep_sim_interpose)

lockstep_test(docs_reference_test
  SOURCES reference_test.cc
  DEPS lockstep_docs_reference_sim lockstep_sim_interpose
  MUTANTS)

# For hunts.
add_executable(docs_universes universe_main.cc)
target_link_libraries(docs_universes PRIVATE
  lockstep_flags lockstep_docs_testing lockstep_sim_campaign lockstep_sim_interpose lockstep_mutants_on)
set_target_properties(docs_universes PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
