# A client of the partitioned keyspace: see docs/partitions.md of Lockstep.
cmake_minimum_required(VERSION 3.25)
project(transfer LANGUAGES C CXX)

find_package(lockstep REQUIRED)

add_executable(transfer transfer_main.cc)
target_link_libraries(transfer PRIVATE lockstep::ranges)
