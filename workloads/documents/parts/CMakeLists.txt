lockstep_library(docs_thread_checks
  SOURCES endpoint_checks.cc graph_file_checks.cc handshake_checks.cc keeper_checks.cc rig.cc
  DEPS lockstep_docs_mcp lockstep_docs_query_model lockstep_docs_testing)

lockstep_library(docs_parts_sim
  SOURCES collection_checks.cc disk_checks.cc envelope_checks.cc format_checks.cc parts_run.cc receipt_checks.cc row_checks.cc synced_checks.cc
    wording_checks.cc
  DEPS lockstep_docs_thread_checks)
