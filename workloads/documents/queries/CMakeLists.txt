lockstep_library(docs_value_checks
  SOURCES embedding_checks.cc json_checks.cc number_checks.cc text_checks.cc value_checks.cc
  DEPS lockstep_docs_query_model lockstep_docs_embedding lockstep_docs_index)

lockstep_library(docs_query_sim
  SOURCES check_grammar.cc index_checks.cc language_checks.cc limit_checks.cc pipeline_checks.cc query_run.cc
  DEPS lockstep_docs_value_checks lockstep_sim_scenario)
