# find_package(lockstep): the targets lockstep::node (a replicated service on real sockets and disks)
# and lockstep::sim_cluster (the simulator), and lockstep_sim_test; lockstep::docs_c (the document store
# for C), and lockstep::docs (the same for C++) where there is libbson; lockstep::ranges (the client of
# the partitions) where there is protobuf.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  set(lockstep_FOUND FALSE)
  set(lockstep_NOT_FOUND_MESSAGE
    "Lockstep needs gcc 16 or later, not ${CMAKE_CXX_COMPILER_VERSION}. share/lockstep/toolchain.sh of this package installs it.")
  return()
endif()
include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(absl)
find_dependency(Boost 1.81 COMPONENTS context json)
find_dependency(CapnProto)
find_dependency(OpenSSL)
find_dependency(ZLIB)
find_dependency(RocksDB CONFIG)

include(${CMAKE_CURRENT_LIST_DIR}/lockstep-targets.cmake)

find_package(bson-1.0 1.23 QUIET)
if(bson-1.0_FOUND AND NOT TARGET lockstep::docs)
  include(${CMAKE_CURRENT_LIST_DIR}/lockstep-docs-targets.cmake)
endif()
find_package(Protobuf QUIET)
if(Protobuf_FOUND)
  include(${CMAKE_CURRENT_LIST_DIR}/lockstep-service-targets.cmake)
endif()
if(Protobuf_FOUND AND NOT TARGET lockstep::ranges)
  include(${CMAKE_CURRENT_LIST_DIR}/lockstep-ranges-targets.cmake)
endif()
if(NOT TARGET lockstep::docs_c)
  get_filename_component(LOCKSTEP_PREFIX ${CMAKE_CURRENT_LIST_DIR}/../../.. ABSOLUTE)
  add_library(lockstep::docs_c SHARED IMPORTED)
  set_target_properties(lockstep::docs_c PROPERTIES
    IMPORTED_LOCATION ${LOCKSTEP_PREFIX}/lib/liblockstep-docs.so.1
    IMPORTED_SONAME liblockstep-docs.so.1
    INTERFACE_INCLUDE_DIRECTORIES ${LOCKSTEP_PREFIX}/include)
endif()
find_package(yaml-cpp QUIET)
if(Protobuf_FOUND AND yaml-cpp_FOUND)
  include(${CMAKE_CURRENT_LIST_DIR}/lockstep-server-targets.cmake)
elseif(NOT lockstep_FIND_QUIETLY)
  message(STATUS "lockstep::Serve and lockstep::Node will not link: install libprotobuf-dev and libyaml-cpp-dev")
endif()

include(${CMAKE_CURRENT_LIST_DIR}/lockstep-products.cmake)
