lockstep_library(docs_reference_sim
  SOURCES bad_input.cc client.cc generator.cc read_checks.cc reference_universe.cc store_model.cc write_checks.cc
          hub_caller.cc hub_universe.cc
  DEPS lockstep_docs_testing)
