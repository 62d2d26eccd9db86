find_package(Python3 REQUIRED COMPONENTS Interpreter)

lockstep_test(docs_c_test SOURCES docs_test.cc DEPS lockstep_docs_c)

# (An interpreter that knows nothing of sanitizers cannot load what they were built into.)
if(NOT LOCKSTEP_SANITIZE)
  add_test(NAME docs_shared_library
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/shared_library_test.py $<TARGET_FILE:lockstep_docs_shared>)
  add_test(NAME docs_fork_statics
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/fork_statics_test.py $<TARGET_FILE:lockstep_docs_shared> $<TARGET_FILE:fork_in_statics>)
  set_tests_properties(docs_shared_library docs_fork_statics PROPERTIES TIMEOUT 300)
endif()
