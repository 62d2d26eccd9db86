# `cmake --install`: the libraries, their headers below include/lockstep, `find_package(lockstep)`.
# Executables of the simulator link the interposer's objects, as a linker would drop them from an
# archive. docs/your-own-service.md uses it.
include(CMakePackageConfigHelpers)

# All that is installed, without the tests.
add_custom_target(lockstep_packaged)

# Components are named after the Debian packages that hold them (packaging/).
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME liblockstep-dev)

set(LOCKSTEP_INSTALLED
  access arguments backups ciphers diagnostics health telemetry
  base mutants_off mutants_on fiber raft machine runtime wire wire_schema store edge metrics log members replica node recovery encryption net disk
  checkers sim sim_report sim_shrink sim_cluster sim_campaign sim_interpose flags shims)

foreach(name ${LOCKSTEP_INSTALLED})
  set_target_properties(lockstep_${name} PROPERTIES EXPORT_NAME ${name})
  add_dependencies(lockstep_packaged lockstep_${name})
  install(TARGETS lockstep_${name} EXPORT lockstep-targets
    ARCHIVE DESTINATION lib
    OBJECTS DESTINATION lib/lockstep
    FILE_SET HEADERS DESTINATION include/lockstep)
endforeach()

# lockstep::replica and lockstep::node are more than one folder for those who link them (lockstep-config.cmake).
set_target_properties(lockstep_replica PROPERTIES EXPORT_NAME replica_folder)
set_target_properties(lockstep_node PROPERTIES EXPORT_NAME node_folder)

# Documents, in exports of their own: only who links lockstep::docs needs libbson, and who links lockstep::docs_c nothing.
foreach(name docs_bson docs_query docs_update docs_aggregate docs_index docs_crypto docs_store docs_sync docs_share docs_vector
    docs_embedding docs_memory docs_blocking docs_command)
  set_target_properties(lockstep_${name} PROPERTIES EXPORT_NAME ${name})
  add_dependencies(lockstep_packaged lockstep_${name})
  install(TARGETS lockstep_${name} EXPORT lockstep-docs-targets
    ARCHIVE DESTINATION lib
    FILE_SET HEADERS DESTINATION include/lockstep)
endforeach()
install(EXPORT lockstep-docs-targets NAMESPACE lockstep:: DESTINATION lib/cmake/lockstep)
install(TARGETS lockstep_docs_shared LIBRARY DESTINATION lib COMPONENT liblockstep-docs1 NAMELINK_COMPONENT liblockstep-dev)
install(FILES ${PROJECT_SOURCE_DIR}/docs-memory/c/lockstep/docs.h DESTINATION include/lockstep)
configure_file(${PROJECT_SOURCE_DIR}/docs-memory/c/lockstep-docs.pc.in ${PROJECT_BINARY_DIR}/lockstep-docs.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/lockstep-docs.pc DESTINATION lib/pkgconfig)

# Typed services and their client, likewise: a program that calls RunNode itself needs no protobuf.
foreach(name calls client kv_cache kv_proto gateway planner placement service sim_backups sim_scenario)
  set_target_properties(lockstep_${name} PROPERTIES EXPORT_NAME ${name})
  add_dependencies(lockstep_packaged lockstep_${name})
  install(TARGETS lockstep_${name} EXPORT lockstep-service-targets
    ARCHIVE DESTINATION lib
    FILE_SET HEADERS DESTINATION include/lockstep)
endforeach()
install(EXPORT lockstep-service-targets NAMESPACE lockstep:: DESTINATION lib/cmake/lockstep)
install(FILES ${PROJECT_SOURCE_DIR}/cmake/lockstep-schema.cmake DESTINATION lib/cmake/lockstep)

# The client of the partitions, likewise: only who links lockstep::ranges needs protobuf.
foreach(name ranges_proto ranges_client)
  set_target_properties(lockstep_${name} PROPERTIES EXPORT_NAME ${name})
  add_dependencies(lockstep_packaged lockstep_${name})
  install(TARGETS lockstep_${name} EXPORT lockstep-ranges-targets
    ARCHIVE DESTINATION lib
    FILE_SET HEADERS DESTINATION include/lockstep)
endforeach()
install(TARGETS lockstep_ranges_messages EXPORT lockstep-ranges-targets ARCHIVE DESTINATION lib)
install(EXPORT lockstep-ranges-targets NAMESPACE lockstep:: DESTINATION lib/cmake/lockstep)
# Released programs generate their clients from this path.
install(FILES ${PROJECT_SOURCE_DIR}/kv/partitions/proto/ranges.proto DESTINATION include/lockstep/ranges/proto)

# Serve and Node, likewise: a program that calls RunNode itself needs no yaml-cpp.
foreach(name server server_proto)
  set_target_properties(lockstep_${name} PROPERTIES EXPORT_NAME ${name})
  add_dependencies(lockstep_packaged lockstep_${name})
  install(TARGETS lockstep_${name} EXPORT lockstep-server-targets
    ARCHIVE DESTINATION lib
    FILE_SET HEADERS DESTINATION include/lockstep)
endforeach()
install(EXPORT lockstep-server-targets NAMESPACE lockstep:: DESTINATION lib/cmake/lockstep)

file(STRINGS ${PROJECT_SOURCE_DIR}/compat/moved_headers.txt LOCKSTEP_MOVED REGEX "^[^#]")
foreach(line ${LOCKSTEP_MOVED})
  string(REPLACE " " ";" names ${line})
  list(GET names 0 old)
  list(GET names 1 new)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/moved/${old}
    CONTENT "// Moved: include \"${new}\".\n#include \"${new}\"  // IWYU pragma: export\n")
endforeach()
install(DIRECTORY ${PROJECT_BINARY_DIR}/moved/ DESTINATION include/lockstep)

install(EXPORT lockstep-targets NAMESPACE lockstep:: DESTINATION lib/cmake/lockstep)
write_basic_package_version_file(${PROJECT_BINARY_DIR}/lockstep-config-version.cmake
  COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_SOURCE_DIR}/cmake/lockstep-config.cmake ${PROJECT_SOURCE_DIR}/cmake/lockstep-products.cmake
  ${PROJECT_BINARY_DIR}/lockstep-config-version.cmake
  DESTINATION lib/cmake/lockstep)
# The archives need the compiler that made them, which Debian 12 lacks.
install(PROGRAMS ${PROJECT_SOURCE_DIR}/ci/toolchain.sh ${PROJECT_SOURCE_DIR}/ci/fetch_conda.sh DESTINATION share/lockstep)
foreach(program lockstep lockstep-sim)
  install(TARGETS ${program} RUNTIME DESTINATION bin COMPONENT ${program})
endforeach()

add_dependencies(lockstep_packaged lockstep lockstep-sim lockstep_docs_c lockstep_docs_shared)
foreach(binding lockstep_docs_python lockstep_docs_node lockstep_docs_mcp_program)
  if(TARGET ${binding})
    add_dependencies(lockstep_packaged ${binding})
  endif()
endforeach()
