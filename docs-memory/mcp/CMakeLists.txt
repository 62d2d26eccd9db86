lockstep_library(docs_mcp
  SOURCES http_endpoint.cc id_scanner.cc json_rpc.cc server.cc tool_table.cc tools.cc
    answer_budget.cc background_thread.cc embedder.cc embedding_client.cc embedding_endpoint.cc graph_import.cc
  HEADERS http_endpoint.h id_scanner.h json_rpc.h server.h tool_table.h tools.h
    answer_budget.h embedder.h embedding_endpoint.h graph_import.h
  DEPS lockstep_access lockstep_base lockstep_runtime lockstep_edge lockstep_net lockstep_docs_bson lockstep_docs_query
  LIBS absl::function_ref absl::status absl::statusor absl::strings)
target_compile_definitions(lockstep_docs_mcp PRIVATE LOCKSTEP_VERSION="${PROJECT_VERSION}")
