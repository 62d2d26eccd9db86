lockstep_library(sim
  SOURCES
    connect.cc disk_damage.cc draws.cc fault_class.cc fault_profile.cc file_image.cc named_profiles.cc node_clock.cc process.cc
    profile_text.cc sector_damage.cc
    sim_disk.cc sim_disk_core.cc sim_network.cc sim_node.cc sim_offload.cc sim_random.cc sim_shard.cc
    sim_stream.cc sim_trace.cc stream_class.cc tape.cc world.cc wrong_event.cc
    disk_fault_watch.cc late_requests.cc small_limits.cc
  HEADERS
    connection.h draws.h event_log.h failing_disk.h failing_rows.h fault_class.h fault_profile.h file_image.h interpose.h node_clock.h process.h
    profile_text.h recorder.h sector_damage.h
    sim_disk.h sim_disk_core.h sim_mailbox.h sim_network.h sim_node.h sim_offload.h sim_random.h
    sim_shard.h sim_stream.h sim_trace.h stream_class.h tape.h virtual_time.h world.h
    small_limits.h small_limits_scope.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_runtime
  LIBS absl::btree absl::flat_hash_map absl::str_format)

find_package(RocksDB CONFIG REQUIRED)
target_sources(lockstep_sim PRIVATE rocks_env.cc rocks_files.cc PUBLIC FILE_SET HEADERS FILES rocks_env.h rocks_files.h)
target_link_libraries(lockstep_sim PRIVATE RocksDB::rocksdb-shared)

# For executables that run universes, and no others: objects, because a linker drops archive members
# that nobody refers to; symbols are exported so that shared libraries find them.
find_library(JEMALLOC jemalloc REQUIRED)
add_library(lockstep_sim_interpose OBJECT detour.cc interpose.cc)
find_package(OpenSSL REQUIRED)
target_link_libraries(lockstep_sim_interpose PUBLIC lockstep_sim OpenSSL::SSL ${CMAKE_DL_LIBS} PRIVATE RocksDB::rocksdb-shared)
target_link_options(lockstep_sim_interpose INTERFACE -rdynamic)
if(NOT LOCKSTEP_SANITIZE)
  # Its usable sizes depend on the request alone, glibc's on the history of the heap.
  target_link_libraries(lockstep_sim_interpose INTERFACE ${JEMALLOC})
endif()
