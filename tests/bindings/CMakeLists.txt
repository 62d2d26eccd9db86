if(NOT LOCKSTEP_SANITIZE)
  foreach(language python node python_langgraph)
    add_test(NAME bindings_${language} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/installed.py ${PROJECT_BINARY_DIR} ${language})
    set_tests_properties(bindings_${language} PROPERTIES LABELS e2e TIMEOUT 900 SKIP_RETURN_CODE 77
      ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/e2e)
  endforeach()
  add_test(NAME bindings_many_users COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/many_users.py ${PROJECT_BINARY_DIR})
  set_tests_properties(bindings_many_users PROPERTIES LABELS e2e TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/e2e)
  add_test(NAME bindings_client COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/client/installed_clients.py ${PROJECT_BINARY_DIR})
  set_tests_properties(bindings_client PROPERTIES LABELS e2e TIMEOUT 600 ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/e2e)
  add_test(NAME bindings_service_client COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/client/service_client_test.py ${PROJECT_BINARY_DIR})
  set_tests_properties(bindings_service_client PROPERTIES LABELS e2e TIMEOUT 300)
endif()
