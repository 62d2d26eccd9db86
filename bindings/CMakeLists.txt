# The native halves of the Python and Node packages. Each is built if its headers are installed.
function(lockstep_binding name file headers)
  add_library(${name} MODULE ${ARGN})
  target_include_directories(${name} SYSTEM PRIVATE ${headers})
  target_link_libraries(${name} PRIVATE lockstep_flags lockstep_docs_shared)
  # Threads of a module may outlive the interpreter that loaded it.
  target_link_options(${name} PRIVATE -Wl,-z,nodelete)
  set_target_properties(${name} PROPERTIES PREFIX "" SUFFIX "" OUTPUT_NAME ${file} CXX_VISIBILITY_PRESET hidden
    LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bindings)
endfunction()

if(LOCKSTEP_SANITIZE OR NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

file(GLOB python_headers /usr/include/python3.1*)
find_path(LOCKSTEP_PYTHON_HEADERS Python.h HINTS ${python_headers} DOC "Headers of Python 3.10 or later")
if(LOCKSTEP_PYTHON_HEADERS)
  lockstep_binding(lockstep_docs_python _native.abi3.so ${LOCKSTEP_PYTHON_HEADERS}
    python/native/decoder.cc python/native/encoder.cc python/native/interruptible.cc python/native/module.cc)
endif()

find_program(LOCKSTEP_NODE node)
file(REAL_PATH ${LOCKSTEP_NODE} node)
find_path(LOCKSTEP_NODE_HEADERS node_api.h HINTS ${node}/../../include PATH_SUFFIXES node DOC "Headers of Node 26 or later")
if(LOCKSTEP_NODE_HEADERS)
  lockstep_binding(lockstep_docs_node lockstep_docs.node ${LOCKSTEP_NODE_HEADERS} node/native/addon.cc node/native/call_pool.cc)
endif()

# The MCP server of both packages. Linking lockstep_cli would make an install from source compile the whole key-value store.
# So the few files are compiled again, and the linker drops their functions that refer to other commands.
set(mcp_sources command.cc printed_text.cc
  docs/docs_command.cc docs/docs_expiry.cc docs/docs_mcp.cc docs/docs_mcp_main.cc docs/docs_memory.cc docs/text_source.cc)
list(TRANSFORM mcp_sources PREPEND ${PROJECT_SOURCE_DIR}/cli/)
list(APPEND mcp_sources ${PROJECT_SOURCE_DIR}/server/admin/command_loop.cc ${PROJECT_SOURCE_DIR}/server/tls_files.cc)
add_executable(lockstep_docs_mcp_program ${mcp_sources})
# As COMPILE_OPTIONS, these would keep it from sharing a precompiled header.
set_target_properties(lockstep_docs_mcp_program PROPERTIES COMPILE_FLAGS "-ffunction-sections -fdata-sections")
target_link_libraries(lockstep_docs_mcp_program PRIVATE lockstep_flags lockstep_arguments lockstep_docs_mcp lockstep_docs_command
  lockstep_mutants_off absl::time -fuse-ld=bfd)
target_link_options(lockstep_docs_mcp_program PRIVATE -Wl,--gc-sections -Wl,--as-needed)
get_target_property(link_launcher lockstep_docs_shared RULE_LAUNCH_LINK)
set_target_properties(lockstep_docs_mcp_program PROPERTIES OUTPUT_NAME lockstep-docs-mcp RULE_LAUNCH_LINK "${link_launcher}"
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bindings UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
