find_package(Python3 REQUIRED COMPONENTS Interpreter)

lockstep_test(server_test
  SOURCES admin_guard_test.cc config_file_test.cc embedded_node_test.cc log_outputs_test.cc log_place_test.cc memory_limit_test.cc
    core_limit_test.cc memory_plan_test.cc plain_text_test.cc self_signed_test.cc service_main_test.cc srv_records_test.cc
    s3_settings_test.cc
  DEPS lockstep_server lockstep_service LABELS cli)

add_executable(journal journal_main.cc)
target_link_libraries(journal PRIVATE lockstep_flags lockstep_server lockstep_mutants_off)
set_target_properties(journal PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_test(NAME e2e_any_service COMMAND Python3::Interpreter ${PROJECT_SOURCE_DIR}/tests/e2e/any_service.py ${CMAKE_BINARY_DIR})
set_tests_properties(e2e_any_service PROPERTIES LABELS e2e TIMEOUT 300)

add_executable(guestbook guestbook_main.cc)
target_link_libraries(guestbook PRIVATE lockstep_flags lockstep_server lockstep_mutants_off)
set_target_properties(guestbook PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
# It needs Debian's h2, which another interpreter on the path does not see.
add_test(NAME e2e_modules COMMAND /usr/bin/python3 ${PROJECT_SOURCE_DIR}/tests/e2e/modules.py ${CMAKE_BINARY_DIR})
set_tests_properties(e2e_modules PROPERTIES LABELS e2e TIMEOUT 300)
