cmake_minimum_required(VERSION 4.4)
project(lockstep VERSION 0.6.0 LANGUAGES C CXX)

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# No source imports a module, and the scan would preprocess each one a second time.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
if(NOT CMAKE_BUILD_TYPE AND PROJECT_IS_TOP_LEVEL)
  set(CMAKE_BUILD_TYPE Optimized)
elseif(NOT CMAKE_BUILD_TYPE)
  # The build type belongs to the project that includes this one.
  add_compile_options(-O2)
endif()
# Assertions of ours never depend on NDEBUG. For line numbers, which make objects five times as large, set CMAKE_CXX_FLAGS=-g1.
set(CMAKE_CXX_FLAGS_OPTIMIZED "-O2")
set(CMAKE_C_FLAGS_OPTIMIZED "-O2")

set(LOCKSTEP_SANITIZE "" CACHE STRING "Sanitizers: address,undefined or thread")
set(LOCKSTEP_OPTIMIZE "" CACHE STRING "Extra optimisation flags, after the build type's")

option(LOCKSTEP_DEVELOPER "Also build tests, benchmarks and examples" ${PROJECT_IS_TOP_LEVEL})
option(LOCKSTEP_PLANTED_BUGS "Compile the bugs of docs/planted-bugs.md, which the tests need" ${LOCKSTEP_DEVELOPER})
option(LOCKSTEP_UNITY "Compile many sources of a target as one: a first build takes half the time" OFF)
option(LOCKSTEP_COVERAGE "Count the outcomes of conditions, for ci/coverage" OFF)

include(cmake/Launcher.cmake)
include(cmake/Platform.cmake)
find_package(absl REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS context)
find_package(Threads REQUIRED)
find_package(Protobuf REQUIRED)

# CMake refuses an imported target whose include directory does not exist yet, and ccache has another key for the flag until it does.
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/generated)

# Flags of our own code.
add_library(lockstep_flags INTERFACE)
target_include_directories(lockstep_flags INTERFACE
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}> $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/generated>)
# Programs written against earlier releases are C++20, so the installed headers must be valid in it too.
target_compile_features(lockstep_flags INTERFACE cxx_std_20)
# Members tell their builds apart by this id. Debian's gcc adds one by itself, but others do not.
target_link_options(lockstep_flags INTERFACE LINKER:--build-id)
# Our warnings and our linker are not forced on a project that includes this one.
if(PROJECT_IS_TOP_LEVEL)
  if(LOCKSTEP_DEVELOPER)
    target_compile_options(lockstep_flags INTERFACE "$<BUILD_INTERFACE:-Wall;-Wextra;-Wshadow;-Wconversion;$<$<BOOL:${LOCKSTEP_WERROR}>:-Werror>>")
  endif()
  target_link_options(lockstep_flags INTERFACE $<BUILD_INTERFACE:-fuse-ld=${LOCKSTEP_LINKER}>)
endif()
target_compile_options(lockstep_flags INTERFACE "$<BUILD_INTERFACE:-ftrivial-auto-var-init=pattern;${LOCKSTEP_OPTIMIZE}>")
# File names in messages are relative, so packages carry no paths of the build machine and checkouts share a compiler cache.
target_compile_options(lockstep_flags INTERFACE $<BUILD_INTERFACE:-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=>)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # gcc collects its garbage from 128 MB on, which takes a sixth of its time here.
  add_compile_options(--param=ggc-min-heapsize=1048576)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 18)
  # From version 18 on, clang mangles some templates differently from the gcc that compiled Debian's Abseil.
  add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-fclang-abi-compat=17>)
endif()
include(cmake/Shims.cmake)
include(cmake/Sanitizers.cmake)
include(cmake/Coverage.cmake)
if(NOT LOCKSTEP_PLANTED_BUGS)
  add_compile_definitions(LOCKSTEP_WITHOUT_PLANTED_BUGS)
endif()

include(cmake/InstalledHeaders.cmake)
include(cmake/Lockstep.cmake)

foreach(folder
    framework/arguments
    lockstep framework/base framework/fiber framework/raft framework/machine framework/runtime framework/wire
    framework/access framework/crypto framework/telemetry
    framework/store framework/edge framework/log framework/members framework/replica framework/node framework/recovery net disk checkers
    sim sim/shrink sim/report kv/proto kv/state kv/bbolt kv/backup kv/gateway kv/api kv sim/cluster
    kv/partitions/proto kv/partitions/state kv/partitions/client kv/partitions kv/cluster/proto framework/planner framework/placement kv/cluster
    docs-memory/bson docs-memory/query docs-memory/update docs-memory/aggregate docs-memory/index docs-memory/crypto docs-memory/store docs-memory/vector
    framework/encryption server kv/migration kv/standby kv/undo kv/partitions/backup
    docs-memory/embedding docs-memory/memory docs-memory/mcp
    framework/backups framework/calls framework/diagnostics framework/gateway framework/health framework/service client kv/cache
    docs-memory/sync docs-memory/share docs-memory/hub docs-memory/blocking docs-memory/command
    cli/console compat
    sim/backups sim/campaign sim/scenario
    workloads/raft workloads/replication workloads/components workloads/services
    workloads/kv workloads/cluster workloads/cluster/conformance workloads/documents workloads/log workloads/operations docs-memory/c
    cli cli/doctor cli/etcdctl cli/partitions workloads/simulator bindings)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
if(LOCKSTEP_DEVELOPER)
  find_package(GTest REQUIRED)
  enable_testing()
  foreach(folder bench examples tests ci)
    add_subdirectory(${folder})
  endforeach()
endif()
include(cmake/Unity.cmake)
include(cmake/Precompiled.cmake)
include(cmake/Cold.cmake)
include(cmake/OlderLibstdcxx.cmake)
include(cmake/Install.cmake)
if(NOT PROJECT_IS_TOP_LEVEL)
  include(cmake/Subproject.cmake)
endif()
