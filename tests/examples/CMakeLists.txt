lockstep_test(bank_test SOURCES bank_test.cc
  DEPS lockstep_bank_example lockstep_sim_cluster lockstep_store lockstep_edge MUTANTS)

# The simulations of the typed examples. e2e_typed_services also builds them as a user does.
include(${PROJECT_SOURCE_DIR}/cmake/lockstep-schema.cmake)
set(examples ${PROJECT_SOURCE_DIR}/examples)
lockstep_schema(counter_example_schema counter.proto ROOT ${examples}/counter)
lockstep_schema(jobs_example_schema jobs.proto ROOT ${examples}/job-queue)
lockstep_test(typed_examples_test SOURCES ${examples}/counter/counter_test.cc ${examples}/job-queue/job_queue_test.cc
  DEPS lockstep_service lockstep_sim_scenario lockstep_sim_interpose counter_example_schema jobs_example_schema MUTANTS)

# e2e_released_data starts it on the data of released builds.
add_executable(job-queue ${examples}/job-queue/job_queue_main.cc)
target_compile_definitions(job-queue PRIVATE JOB_QUEUE_VERSION=2)
target_link_libraries(job-queue PRIVATE lockstep_flags jobs_example_schema lockstep_service lockstep_client lockstep_server lockstep_mutants_off)
set_target_properties(job-queue PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# For e2e_client_limits.
add_executable(counter ${examples}/counter/counter_main.cc)
target_link_libraries(counter PRIVATE lockstep_flags counter_example_schema lockstep_service lockstep_server lockstep_mutants_off)
set_target_properties(counter PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# For e2e_ledger_example.
lockstep_schema(ledger_example_schema ledger.proto ROOT ${examples}/ledger)
add_library(ledger_example_book ${examples}/ledger/ledger.cc ${examples}/ledger/ledger_handlers.cc)
target_link_libraries(ledger_example_book PUBLIC lockstep_flags ledger_example_schema lockstep_service)
lockstep_test(ledger_example_test SOURCES ${examples}/ledger/ledger_test.cc ledger_rehearsal_test.cc
  DEPS lockstep_service lockstep_sim_scenario lockstep_sim_interpose ledger_example_book MUTANTS)
add_executable(ledger-example changed_book.cc ledger_example_main.cc)
target_link_libraries(ledger-example PRIVATE lockstep_flags ledger_example_book lockstep_server lockstep_mutants_off)
set_target_properties(ledger-example PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
