lockstep_test(docs_blocking_test
  SOURCES blocking_store_test.cc purge_test.cc read_only_test.cc row_cache_test.cc sharing_test.cc
  DEPS lockstep_docs_blocking lockstep_docs_command
  LIBS GTest::gmock)
