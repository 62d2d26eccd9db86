# Our packages run on systems with the libstdc++ of gcc 11 (docs/decisions/0150). So those of their binaries that load libstdc++ carry
# the few functions that it has gained since. tests/e2e/older_systems.py names any that is missing.
if(NOT LOCKSTEP_STATIC OR LOCKSTEP_SANITIZE OR NOT PROJECT_IS_TOP_LEVEL OR NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  return()
endif()

# Waiting on an atomic depends on the library's internals, so that part comes from gcc's own archive.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.a OUTPUT_VARIABLE archive OUTPUT_STRIP_TRAILING_WHITESPACE)
add_custom_command(OUTPUT ${PROJECT_BINARY_DIR}/atomic.o COMMAND ${CMAKE_AR} x ${archive} atomic.o DEPENDS ${archive} VERBATIM)
add_library(lockstep_newer_libstdcxx STATIC EXCLUDE_FROM_ALL ${CMAKE_CURRENT_LIST_DIR}/newer_libstdcxx.cc ${PROJECT_BINARY_DIR}/atomic.o)
set_target_properties(lockstep_newer_libstdcxx PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_link_options(lockstep_newer_libstdcxx INTERFACE LINKER:--exclude-libs,liblockstep_newer_libstdcxx.a)

foreach(target lockstep-sim lockstep_docs_shared lockstep_docs_python lockstep_docs_node lockstep_docs_mcp_program)
  if(TARGET ${target})
    target_link_libraries(${target} PRIVATE $<LINK_LIBRARY:WHOLE_ARCHIVE,lockstep_newer_libstdcxx>)
  endif()
endforeach()
