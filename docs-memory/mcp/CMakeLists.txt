lockstep_library(docs_mcp
  SOURCES http_endpoint.cc id_scanner.cc json_rpc.cc server.cc tool_table.cc tools.cc
  HEADERS http_endpoint.h id_scanner.h json_rpc.h server.h tool_table.h tools.h
  DEPS lockstep_base lockstep_runtime lockstep_edge lockstep_docs_bson
  LIBS absl::status absl::statusor absl::strings)
target_compile_definitions(lockstep_docs_mcp PRIVATE LOCKSTEP_VERSION="${PROJECT_VERSION}")
