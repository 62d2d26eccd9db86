lockstep_library(docs_grammar
  SOURCES query_grammar.cc term.cc trial.cc
  DEPS lockstep_docs_aggregate lockstep_docs_update)

lockstep_library(docs_query_model
  SOURCES container_models.cc date_models.cc expression_model.cc filter_model.cc pipeline_model.cc reshape_model.cc scalar_models.cc update_model.cc
  DEPS lockstep_docs_grammar
  LIBS absl::time ${RE2})
