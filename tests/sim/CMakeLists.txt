find_package(RocksDB CONFIG REQUIRED)

lockstep_test(sim_test
  SOURCES determinism_test.cc disk_damage_test.cc interpose_test.cc profile_text_test.cc sim_disk_test.cc sim_node_test.cc sim_stream_test.cc
    support.h toy_universe.h toy_universe.cc
  DEPS lockstep_sim_interpose)

lockstep_test(small_limits_test
  SOURCES small_limits_test.cc
  DEPS lockstep_sim)

lockstep_test(premises_test
  SOURCES premises_test.cc
  DEPS lockstep_system_sim)

lockstep_test(sim_store_test
  SOURCES rocks_env_test.cc store_universe.h store_universe.cc
  DEPS lockstep_sim_interpose lockstep_store
  LIBS RocksDB::rocksdb-shared)

lockstep_test(log_universe_test
  SOURCES log_universe_test.cc
  DEPS lockstep_sim_interpose lockstep_log_sim MUTANTS)

lockstep_test(sim_conformance_test
  SOURCES rocks_conformance_test.cc support.h
  DEPS failing_files lockstep_sim_interpose lockstep_store
  LIBS RocksDB::rocksdb-shared)

# The same seed in two processes must agree: a program prints hashes, ctest compares two runs of it.
function(same_in_two_processes name)
  add_executable(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE lockstep_flags lockstep_sim_interpose lockstep_mutants_off)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  add_test(NAME ${name}_in_two_processes
    COMMAND ${CMAKE_COMMAND} -DPROGRAM=$<TARGET_FILE:${name}>
      -P ${CMAKE_CURRENT_SOURCE_DIR}/compare_runs.cmake)
endfunction()

same_in_two_processes(sim_hash_main hash_main.cc toy_universe.h toy_universe.cc)
same_in_two_processes(sim_store_hash_main store_hash_main.cc store_universe.h store_universe.cc)
target_link_libraries(sim_store_hash_main PRIVATE lockstep_store RocksDB::rocksdb-shared)

# The same of the service that is shipped: one default universe, and twenty short ones.
function(same_universes_in_two_processes name)
  add_test(NAME ${name}
    COMMAND ${CMAKE_COMMAND} -DPROGRAM=$<TARGET_FILE:lockstep-sim>
      "-DARGUMENTS=${ARGN};--json;--jobs;1" -P ${CMAKE_CURRENT_SOURCE_DIR}/compare_runs.cmake)
endfunction()

same_universes_in_two_processes(default_universe_in_two_processes --seed 11)
same_universes_in_two_processes(short_universes_in_two_processes --seed 1 --seeds 20 --short)
