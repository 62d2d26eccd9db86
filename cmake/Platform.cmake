# What differs between systems, compilers and processors (docs/platforms.md).
if(NOT CMAKE_SYSTEM_NAME STREQUAL Linux OR NOT CMAKE_SIZEOF_VOID_P EQUAL 8)
  message(FATAL_ERROR "Lockstep needs 64-bit Linux: see docs/platforms.md")
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "Lockstep needs gcc 16 or later, not ${CMAKE_CXX_COMPILER_VERSION}: see docs/platforms.md")
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang AND PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_FLAGS MATCHES "--gcc-|-stdlib=")
  # clang looks for the standard library only below /usr, where it may be older than that of the gcc on the PATH.
  execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET libgcc PARENT_PATH gcc_folder)
  add_compile_options(--gcc-install-dir=${gcc_folder})
  add_link_options(--gcc-install-dir=${gcc_folder})
  list(APPEND CMAKE_BUILD_RPATH ${gcc_folder})
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  add_compile_options(-Wno-unknown-warning-option)  # some sources turn off a false alarm of gcc
endif()

find_package(RocksDB CONFIG REQUIRED)
if(RocksDB_VERSION VERSION_LESS 7.8)
  message(FATAL_ERROR "Lockstep needs RocksDB 7.8 or later, not ${RocksDB_VERSION}: see docs/platforms.md")
elseif(NOT RocksDB_VERSION MATCHES "^(7\\.8|9\\.10|11\\.8)\\.")
  message(WARNING "Lockstep is tested with RocksDB 7.8, 9.10 and 11.8, not ${RocksDB_VERSION}: see docs/platforms.md")
endif()

# Every new compiler has new warnings, which must not stop a user's build.
set(is_known_compiler OFF)
if("${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)\\.")
  set(is_known_compiler ON)
endif()
option(LOCKSTEP_WERROR "Treat warnings as errors in a developer's build" ${is_known_compiler})
option(LOCKSTEP_STATIC "Link the archives of libraries into the lockstep executable" ON)

# Never the default linker: with mold or lld, an exception can abort the program (docs/decisions/0050).
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold LOCKSTEP_HAS_GOLD)
set(LOCKSTEP_LINKER $<IF:$<BOOL:${LOCKSTEP_HAS_GOLD}>,gold,bfd>)

if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  # Replicas on different processors must compute the same results. On x86-64, char is signed and a * b + c is rounded twice.
  add_compile_options(-fsigned-char -ffp-contract=off)
endif()

# gcc takes a precompiled header that was made with -O2 at a lower level only if these options, which -O2 implies, are the same.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  set(LOCKSTEP_LIKE_O2 -munroll-only-small-loops -mvzeroupper)
endif()

# Some targets inherit these flags from libraries, and gcc takes a precompiled header only if that has them too.
find_package(Protobuf REQUIRED)
add_compile_definitions($<TARGET_PROPERTY:protobuf::libprotobuf,INTERFACE_COMPILE_DEFINITIONS>)
find_package(Threads REQUIRED)
if(NOT CMAKE_HAVE_LIBC_PTHREAD)
  add_compile_options(-pthread)
endif()
