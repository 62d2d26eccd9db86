lockstep_test(docs_query_test
  SOURCES diff_test.cc elements_test.cc languages_test.cc manual_test.cc near_test.cc rules_test.cc schema_test.cc words_test.cc aggregate_test.cc
  DEPS lockstep_docs_query lockstep_docs_aggregate lockstep_docs_update
  LIBS GTest::gmock)

# Against an independent implementation, where node and npm are there (skipped elsewhere).
add_executable(docs_mingo_corpus mingo_corpus.cc)
target_link_libraries(docs_mingo_corpus PRIVATE lockstep_flags lockstep_docs_query lockstep_docs_update lockstep_mutants_off)
add_executable(docs_run_pipelines run_pipelines.cc)
target_link_libraries(docs_run_pipelines PRIVATE lockstep_flags lockstep_docs_aggregate lockstep_mutants_off)
set_target_properties(docs_mingo_corpus docs_run_pipelines PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_test(NAME docs_mingo_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mingo_test.sh $<TARGET_FILE:docs_mingo_corpus> ${CMAKE_BINARY_DIR}/mingo
  $<TARGET_FILE:docs_run_pipelines>)
set_tests_properties(docs_mingo_test PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 300)
