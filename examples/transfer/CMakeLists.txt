# A client of the partitioned keyspace: see docs/partitions.md of Lockstep.
cmake_minimum_required(VERSION 4.4)
project(transfer LANGUAGES C CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(lockstep REQUIRED)

add_executable(transfer transfer_main.cc)
target_link_libraries(transfer PRIVATE lockstep::ranges)
