lockstep_test(docs_share_test
  SOURCES share_universe_test.cc
  DEPS lockstep_docs_testing lockstep_sim_interpose
  LIBS GTest::gmock
  MUTANTS)
