lockstep_library(docs_c
  SOURCES docs.cc open_stores.cc store_handle.cc
  HEADERS host_signals.h lockstep/docs.h open_stores.h store_handle.h
  DEPS lockstep_base lockstep_disk lockstep_docs_bson lockstep_docs_blocking lockstep_docs_command
  LIBS absl::cleanup absl::status absl::statusor absl::strings)

# A shared library takes position-independent objects only. Programs get the same ones: the linker makes plain accesses
# of what goes through tables, and nothing is compiled twice. (Without -fno-semantic-interposition a function might be
# replaced by somebody else's of the same name, and could not be inlined.)
foreach(name
    base ciphers mutants_off fiber raft wire store metrics log net disk edge docs_sync docs_share
    docs_bson docs_query docs_update docs_aggregate docs_index docs_crypto docs_store docs_vector docs_memory
    docs_embedding docs_blocking docs_command docs_c)
  set_target_properties(lockstep_${name} PROPERTIES POSITION_INDEPENDENT_CODE ON)
  target_compile_options(lockstep_${name} PRIVATE -fno-semantic-interposition)
endforeach()
set_target_properties(lockstep_wire_schema PROPERTIES POSITION_INDEPENDENT_CODE ON)

# liblockstep-docs.so: the interface's symbols and nothing else. It stays in a process that has loaded it, for its threads.
add_library(lockstep_docs_shared SHARED $<TARGET_OBJECTS:lockstep_docs_c>)
target_link_libraries(lockstep_docs_shared PRIVATE lockstep_flags lockstep_docs_blocking lockstep_docs_command
  lockstep_mutants_off)
target_include_directories(lockstep_docs_shared INTERFACE
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}> $<INSTALL_INTERFACE:include>)
set_target_properties(lockstep_docs_shared PROPERTIES
  OUTPUT_NAME lockstep-docs VERSION 1.0.0 SOVERSION 1 LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib
  LINK_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/symbols.map;${PROJECT_SOURCE_DIR}/cmake/link_archives.sh")
target_link_options(lockstep_docs_shared PRIVATE
  -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/symbols.map -Wl,-z,nodelete -Wl,--as-needed)
if(PROJECT_IS_TOP_LEVEL)
  # gold exports our copies of functions that libstdc++ has too, despite symbols.map. As a library, this flag follows that of lockstep_flags.
  target_link_libraries(lockstep_docs_shared PRIVATE -fuse-ld=bfd)
endif()
if(NOT LOCKSTEP_SANITIZE)
  # Of Debian's archives, these can be in a shared library.
  set_target_properties(lockstep_docs_shared PROPERTIES
    RULE_LAUNCH_LINK "${PROJECT_SOURCE_DIR}/cmake/link_archives.sh --only boost_context,bson-,crypto,ssl,stemmer,utf8proc")
  target_link_options(lockstep_docs_shared PRIVATE -Wl,-z,defs)
endif()
