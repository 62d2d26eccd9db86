# A service of its own, outside of Lockstep's tree: see docs/state-machines.md there.
cmake_minimum_required(VERSION 4.4)
project(tally LANGUAGES C CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(lockstep REQUIRED)

# A node and its client.
add_executable(tally tally_main.cc)
target_link_libraries(tally PRIVATE lockstep::node)

# The same state machine in simulated clusters.
enable_testing()
lockstep_sim_test(tally_test SOURCES tally_test.cc)
