# What makes files fail for processes that know nothing of it; see failing_files.cc.
add_library(failing_files SHARED failing_files.cc)
target_link_libraries(failing_files PRIVATE lockstep_flags ${CMAKE_DL_LIBS})
# GNU ld would drop it from a test in which only RocksDB calls its functions.
target_link_options(failing_files INTERFACE -Wl,--no-as-needed)
# A sanitizer's interceptors call it, and ThreadSanitizer does not see the locks that are taken inside them.
set_source_files_properties(failing_files.cc PROPERTIES COMPILE_OPTIONS -fno-sanitize=all SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
set_target_properties(failing_files PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

add_library(shifted_clock SHARED shifted_clock.cc)
target_link_libraries(shifted_clock PRIVATE lockstep_flags)
set_target_properties(shifted_clock PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

add_library(fork_in_statics SHARED fork_in_statics.cc)
target_link_libraries(fork_in_statics PRIVATE lockstep_flags ${CMAKE_DL_LIBS})
set_target_properties(fork_in_statics PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
