# Programs of their own that keep documents: see docs/documents.md of Lockstep.
cmake_minimum_required(VERSION 4.4)
project(remember LANGUAGES C CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(lockstep REQUIRED)

add_executable(remember remember.c)
target_link_libraries(remember PRIVATE lockstep::docs_c)

# The C++ interface.
add_executable(agent-memory ../agent-memory/agent_main.cc)
target_link_libraries(agent-memory PRIVATE lockstep::docs)
