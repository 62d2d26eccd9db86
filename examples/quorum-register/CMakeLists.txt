# A protocol without Raft, tested in the simulator: see docs/simulate-your-service.md.
cmake_minimum_required(VERSION 4.4)
project(quorum_register LANGUAGES C CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(lockstep REQUIRED)

add_library(max_register max_register.cc)
target_link_libraries(max_register PUBLIC lockstep::node)

enable_testing()
lockstep_sim_test(register_test SOURCES register_test.cc LIBS max_register)
