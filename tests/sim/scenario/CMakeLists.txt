# Linked as lockstep_sim_test links a user's program. Its DISABLED_ tests are mistakes that test_program.sh runs.
set(example ${PROJECT_SOURCE_DIR}/examples/quorum-register)
lockstep_test(scenario_test
  SOURCES answer_model_test.cc extra_groups_test.cc failing_handlers_test.cc simulation_test.cc sum_machine.h typed_service_test.cc
    call_keys_test.cc deploy_outcomes_test.cc
    handler_outcomes_test.cc in_memory_service_test.cc typical_mistakes_test.cc
    ${example}/max_register.cc ${example}/register_test.cc ${PROJECT_SOURCE_DIR}/sim/campaign/test_main.cc
  DEPS lockstep_sim_campaign lockstep_sim_scenario lockstep_sim_interpose lockstep_service
  LIBS GTest::gmock absl::hash MUTANTS LABELS sim)

add_test(NAME sim_test_program COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_program.sh $<TARGET_FILE:scenario_test>)
set_tests_properties(sim_test_program PROPERTIES LABELS sim TIMEOUT 600)
