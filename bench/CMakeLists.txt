add_executable(net_bench net_bench.cc)
target_link_libraries(net_bench PRIVATE lockstep_flags lockstep_net lockstep_mutants_off)

# What the log's append path costs.
add_executable(log_bench log_bench.cc)
target_link_libraries(log_bench PRIVATE
  lockstep_flags lockstep_log lockstep_net lockstep_disk lockstep_mutants_off)

# What counting a request for `lockstep top` costs.
add_executable(top_bench top_bench.cc)
target_link_libraries(top_bench PRIVATE lockstep_flags lockstep_telemetry lockstep_mutants_off)

# What a request to an outside server costs.
add_executable(outside_bench outside_bench.cc)
target_link_libraries(outside_bench PRIVATE lockstep_flags lockstep_edge lockstep_net lockstep_mutants_off)

find_package(CLI11 REQUIRED)

# The load generator as a library, so that tests can run it over a network in memory.
lockstep_library(bench
  SOURCES histogram.cc load_generator.cc load_report.cc workload.cc
  HEADERS histogram.h load_generator.h load_options.h load_report.h workload.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_ranges_proto
  LIBS lockstep_kv_proto absl::status absl::strings absl::str_format)

add_executable(lockstep-bench load_generator_main.cc)
target_link_libraries(lockstep-bench PRIVATE
  lockstep_flags lockstep_bench lockstep_net lockstep_mutants_off CLI11::CLI11)
if(NOT LOCKSTEP_SANITIZE)
  # glibc maps and unmaps the memory of each large answer, which takes a third of a core from the servers.
  target_link_libraries(lockstep-bench PRIVATE ${JEMALLOC})
endif()

add_executable(lockstep-bench-baseline baseline_server_main.cc)
target_link_libraries(lockstep-bench-baseline PRIVATE
  lockstep_flags lockstep_edge lockstep_net lockstep_kv_proto lockstep_mutants_off)

# What the consistency checkers cost.
add_executable(check_bench check_bench.cc)
target_link_libraries(check_bench PRIVATE lockstep_flags lockstep_checkers lockstep_mutants_off)
add_executable(check_history check_history.cc)
target_link_libraries(check_history PRIVATE lockstep_flags lockstep_checkers lockstep_mutants_off)

# The document store beside SQLite, raw RocksDB and LMDB.
find_package(SQLite3 REQUIRED)
find_package(RocksDB CONFIG REQUIRED)
add_executable(docs_bench docs_bench.cc)
target_link_libraries(docs_bench PRIVATE
  lockstep_flags lockstep_docs_blocking lockstep_docs_c lockstep_mutants_off SQLite3::SQLite3 RocksDB::rocksdb-shared lmdb)

# Places for the values of the key-value store.
add_executable(value_layouts value_layouts.cc)
target_link_libraries(value_layouts PRIVATE lockstep_flags lockstep_store lockstep_mutants_off RocksDB::rocksdb-shared)
if(NOT LOCKSTEP_SANITIZE)
  target_link_libraries(value_layouts PRIVATE ${JEMALLOC})
endif()

# A vector index beside hnswlib alone.
add_executable(vector_bench vector_bench.cc)
target_link_libraries(vector_bench PRIVATE lockstep_flags lockstep_docs_blocking lockstep_mutants_off)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  target_compile_options(vector_bench PRIVATE -mavx2 -mfma)  # hnswlib chooses its instructions at compile time
endif()

# Many groups on three nodes.
add_executable(groups_bench groups_bench.cc)
target_link_libraries(groups_bench PRIVATE
  lockstep_flags lockstep_node lockstep_store lockstep_disk lockstep_net lockstep_mutants_off)

# How soon a node serves again.
add_executable(restart_bench restart_bench.cc)
target_link_libraries(restart_bench PRIVATE
  lockstep_flags lockstep_node lockstep_store lockstep_disk lockstep_net lockstep_mutants_off)

# Stores of documents and a hub of three nodes.
add_executable(sync_bench sync_bench.cc)
target_link_libraries(sync_bench PRIVATE
  lockstep_flags lockstep_docs_blocking lockstep_docs_sync lockstep_edge lockstep_mutants_off)

# What watches cost a node.
add_executable(watch_bench watch_bench.cc)
target_link_libraries(watch_bench PRIVATE
  lockstep_flags lockstep_bench lockstep_edge lockstep_kv_proto lockstep_net lockstep_mutants_off CLI11::CLI11)

# Writes to ZooKeeper and Redis, for vs_peers.py.
add_executable(peer_bench peer_bench.cc peer_writers.cc)
target_link_libraries(peer_bench PRIVATE lockstep_flags lockstep_bench lockstep_mutants_off zookeeper_st hiredis)

# The counter example beside the same counter on libraft, for counter/vs_libraft.py.
add_executable(lockstep_counter counter/lockstep_counter_main.cc)
target_link_libraries(lockstep_counter PRIVATE
  lockstep_flags lockstep_bench lockstep_server lockstep_service counter_example_schema lockstep_mutants_off)
# The header of libraft 0.22 is not valid C++.
include(CheckIncludeFileCXX)
check_include_file_cxx(raft.h LOCKSTEP_HAS_LIBRAFT)
if(LOCKSTEP_HAS_LIBRAFT)
  add_executable(libraft_counter counter/libraft_counter_main.cc)
  target_link_libraries(libraft_counter PRIVATE lockstep_flags lockstep_bench counter_example_schema lockstep_mutants_off raft uv)
else()
  unset(LOCKSTEP_HAS_LIBRAFT CACHE)  # it may be installed later
endif()

# The planner on a model of 1,000 nodes.
add_executable(planner_bench planner_bench.cc planner_model.cc)
target_link_libraries(planner_bench PRIVATE lockstep_flags lockstep_planner lockstep_mutants_off)

# A typed service in slots, and its load, for slots.py.
add_executable(slots_bench slots_bench.cc)
target_link_libraries(slots_bench PRIVATE lockstep_flags lockstep_client lockstep_server lockstep_service lockstep_mutants_off)
