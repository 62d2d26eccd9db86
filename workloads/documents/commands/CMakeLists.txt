lockstep_library(docs_command_checks
  SOURCES catalog_checks.cc fiber_core.cc read_checks.cc session.cc vector_checks.cc write_checks.cc
  DEPS lockstep_docs_blocking lockstep_docs_command lockstep_docs_query_model lockstep_docs_reference_sim)

lockstep_library(docs_command_sim
  SOURCES check_grammar.cc command_run.cc embedder_checks.cc fact_checks.cc memory_checks.cc protocol_checks.cc tool_checks.cc
  DEPS lockstep_docs_command_checks lockstep_docs_mcp)
