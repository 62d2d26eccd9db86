find_package(Python3 REQUIRED COMPONENTS Interpreter)

lockstep_test(cli_test
  SOURCES arguments_test.cc client_settings_test.cc go_values_test.cc kv_requests_test.cc lease_copy_test.cc
    printed_text_test.cc serve_flags_test.cc similar_words_test.cc table_test.cc txn_text_test.cc
  DEPS lockstep_application lockstep_kv_proto LABELS cli)

lockstep_test(cli_etcdctl_test
  SOURCES etcdctl/answers_test.cc etcdctl/client_login_test.cc etcdctl/lease_keeper_test.cc etcdctl/watcher_test.cc
  DEPS lockstep_etcdctl LABELS cli)

if(NOT LOCKSTEP_SANITIZE)
  lockstep_test(cli_allocator_test
    SOURCES allocator_test.cc ${PROJECT_SOURCE_DIR}/cli/allocator.cc
    DEPS lockstep_base LABELS cli)
  target_link_libraries(cli_allocator_test PRIVATE ${JEMALLOC})
endif()

add_test(NAME cli_production_symbols
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/check_production_symbols.py
    $<TARGET_FILE:lockstep> $<TARGET_OBJECTS:lockstep_sim_interpose>)
set_tests_properties(cli_production_symbols PROPERTIES LABELS cli)

add_test(NAME cli_check_command
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/check_command_test.py $<TARGET_FILE:lockstep>)
set_tests_properties(cli_check_command PROPERTIES LABELS cli)

add_test(NAME cli_completion
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/completion_test.py $<TARGET_FILE:lockstep>)
set_tests_properties(cli_completion PROPERTIES LABELS cli)

add_test(NAME cli_simulated_commands
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/simulated_commands_test.py $<TARGET_FILE:lockstep>)
set_tests_properties(cli_simulated_commands PROPERTIES LABELS cli)

add_test(NAME cli_docs_command
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/docs_command_test.py $<TARGET_FILE:lockstep>)
set_tests_properties(cli_docs_command PROPERTIES LABELS cli TIMEOUT 300)
add_test(NAME cli_docs_import
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/docs_import_test.py $<TARGET_FILE:lockstep>)
set_tests_properties(cli_docs_import PROPERTIES LABELS cli TIMEOUT 300)
add_test(NAME cli_docs_fields
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/docs_fields_test.py $<TARGET_FILE:lockstep>)
set_tests_properties(cli_docs_fields PROPERTIES LABELS cli TIMEOUT 300)
