# The flags for LOCKSTEP_COVERAGE, with which ci/coverage builds the simulator (docs/decisions/0140).
if(NOT LOCKSTEP_COVERAGE)
  return()
endif()
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  message(FATAL_ERROR "LOCKSTEP_COVERAGE needs clang: run ci/coverage, which configures a build directory of its own")
endif()

# Inlining only small functions saves a third of the compiler's time.
add_compile_options(-O1 "SHELL:-mllvm -inline-threshold=40" "SHELL:-mllvm -inlinehint-threshold=40")
# CMake marks precompiled headers as system headers, whose inline functions clang does not count.
set(CMAKE_PCH_PROLOGUE "")
# ccache does not read the two files, so a macro tells it when they change.
file(MD5 ${CMAKE_CURRENT_LIST_DIR}/coverage.cfg flags_hash)
file(MD5 ${CMAKE_CURRENT_LIST_DIR}/coverage_list.txt list_hash)
# The normal build judges warnings.
target_compile_options(lockstep_flags INTERFACE
  "$<BUILD_INTERFACE:-w;--config=${CMAKE_CURRENT_LIST_DIR}/coverage.cfg;-DLOCKSTEP_COVERAGE_${flags_hash}${list_hash}>")
target_link_options(lockstep_flags INTERFACE -fprofile-instr-generate)
