find_package(Python3 REQUIRED COMPONENTS Interpreter)

lockstep_test(docs_memory_test
  SOURCES memory_test.cc timeline_test.cc mcp_test.cc
  DEPS lockstep_docs_command lockstep_docs_memory lockstep_docs_mcp
  LIBS GTest::gmock)

lockstep_test(docs_memory_universe_test
  SOURCES memory_universe_test.cc
  DEPS lockstep_docs_testing lockstep_sim_interpose
  LIBS GTest::gmock
  MUTANTS)

# With the MCP project's own clients and conformance suite; skipped without Node.
foreach(part clients conformance)
  add_test(NAME docs_mcp_${part}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mcp_test.sh ${part} $<TARGET_FILE:lockstep> ${CMAKE_BINARY_DIR}/mcp-${part})
  set_tests_properties(docs_mcp_${part} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600)
endforeach()

add_test(NAME docs_mcp_options
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/mcp_options_test.py $<TARGET_FILE:lockstep>)
set_tests_properties(docs_mcp_options PROPERTIES TIMEOUT 300)
