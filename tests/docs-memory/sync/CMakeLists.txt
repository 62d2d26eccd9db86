lockstep_test(docs_sync_universe_test
  SOURCES sync_universe_test.cc
  DEPS lockstep_docs_testing lockstep_sim_interpose
  LIBS GTest::gmock
  MUTANTS)
set_tests_properties(docs_sync_universe_test PROPERTIES COST 100 TIMEOUT 1200)

# For hunts, and to measure planted bugs.
add_executable(docs_sync_universes sync_universe_main.cc)
target_link_libraries(docs_sync_universes PRIVATE
  lockstep_flags lockstep_docs_testing lockstep_sim_interpose lockstep_mutants_on)
set_target_properties(docs_sync_universes PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

lockstep_test(docs_protocol_test
  SOURCES protocol_test.cc
  DEPS lockstep_docs_sync)
lockstep_test(docs_sync_test
  SOURCES bookkeeping_test.cc clock_test.cc damage_test.cc poison_test.cc
  DEPS lockstep_docs_hub lockstep_docs_testing lockstep_sim_interpose
  LIBS GTest::gmock
  MUTANTS)

# In this universe the store compacts what was erased, and draws with which file to begin.
add_test(NAME docs_universe_in_two_processes
  COMMAND ${CMAKE_COMMAND} -DPROGRAM=$<TARGET_FILE:docs_sync_universes> "-DARGUMENTS=20;1"
    -P ${PROJECT_SOURCE_DIR}/tests/sim/compare_runs.cmake)

add_subdirectory(dialogue)
