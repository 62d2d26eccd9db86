lockstep_test(docs_command_test
  SOURCES command_input_test.cc cursor_test.cc exact_search_test.cc read_command_test.cc store_command_test.cc write_command_test.cc
    query_command_test.cc vector_command_test.cc
  DEPS lockstep_docs_command)
