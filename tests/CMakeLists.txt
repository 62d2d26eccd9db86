# Tests spend their time in the libraries, which stay fully optimised. Their own code compiles in less than half the time with
# -Og, where gcc raises false alarms about std::optional.
add_compile_options(-Og ${LOCKSTEP_LIKE_O2} -Wno-maybe-uninitialized)
if(LOCKSTEP_SANITIZE)
  add_compile_options(-O0)  # with sanitizers, optimising the tests costs more than it saves
endif()

add_subdirectory(sim/scenario)
add_subdirectory(framework/health)
add_subdirectory(framework/telemetry)

# The tree below mirrors the source tree: tests/framework/raft tests framework/raft.
foreach(folder
    faults framework/backups framework/base framework/fiber framework/raft framework/planner framework/machine framework/wire framework/store
    framework/edge framework/log framework/members framework/replica framework/node framework/encryption net disk checkers sim sim/shrink sim/report sim/cluster
    kv workloads/kv kv/partitions kv/cluster docs-memory/bson docs-memory/query docs-memory/crypto docs-memory/store docs-memory/sync docs-memory/share docs-memory/hub docs-memory/blocking docs-memory/command docs-memory/memory docs-memory/c cli workloads/simulator bench examples bugs fuzz e2e)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
add_subdirectory(server)

add_subdirectory(framework/service)

# The packages for Python and Node are tested after an install, not in this tree.
add_subdirectory(bindings)
