cmake_minimum_required(VERSION 3.25)
project(counter LANGUAGES C CXX)
# Without optimization, simulations are several times slower.
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()
find_package(lockstep REQUIRED)
enable_testing()

lockstep_schema(counter_schema counter.proto)
add_executable(counter counter_main.cc)
target_link_libraries(counter PRIVATE counter_schema lockstep::node)
lockstep_sim_test(counter_test SOURCES counter_test.cc LIBS counter_schema)
