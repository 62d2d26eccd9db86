lockstep_test(docs_sync_universe_test
  SOURCES sync_universe_test.cc
  DEPS lockstep_docs_testing lockstep_sim_interpose
  LIBS GTest::gmock
  MUTANTS)
set_tests_properties(docs_sync_universe_test PROPERTIES COST 100 TIMEOUT 1200)

lockstep_test(docs_protocol_test
  SOURCES protocol_test.cc
  DEPS lockstep_docs_sync)
lockstep_test(docs_sync_test
  SOURCES bookkeeping_test.cc clock_test.cc damage_test.cc hub_limits_test.cc poison_test.cc users_test.cc
  DEPS lockstep_docs_hub lockstep_docs_testing lockstep_sim_interpose
  LIBS GTest::gmock
  MUTANTS)

# In this universe the store compacts what was erased, and draws with which file to begin.
add_test(NAME docs_universe_in_two_processes
  COMMAND docs_universes --workload sync --seed 20 --jobs 1 --double 100)

add_subdirectory(dialogue)
