# The simulator of Lockstep's own services.
add_executable(lockstep-sim main.cc allocator.cc mutant_table.cc universe.cc document_runs.cc log_run.cc seed_mix.cc)
target_link_libraries(lockstep-sim PRIVATE
  lockstep_flags lockstep_sim_campaign lockstep_kv_sim lockstep_system_sim lockstep_mixed_sim lockstep_docs_reference_sim
  lockstep_conformance lockstep_sim_backups lockstep_store lockstep_sim_interpose lockstep_mutants_on)
target_link_libraries(lockstep-sim PRIVATE lockstep_replication_sim)

include(${PROJECT_SOURCE_DIR}/cmake/lockstep-schema.cmake)
lockstep_schema(simulated_jobs_schema jobs.proto ROOT ${PROJECT_SOURCE_DIR}/examples/job-queue)
lockstep_library(service_sim SOURCES service_workload.cc slots_workload.cc slotted_bank.cc troubled_receivers.cc DEPS lockstep_checkers lockstep_service lockstep_sim_scenario simulated_jobs_schema)
target_link_libraries(lockstep-sim PRIVATE lockstep_log_sim lockstep_operations_sim lockstep_serial_sim lockstep_service_sim)
target_link_libraries(lockstep-sim PRIVATE lockstep_components_sim)
target_link_libraries(lockstep-sim PRIVATE lockstep_service_api_sim lockstep_service_machine_sim)
target_link_libraries(lockstep-sim PRIVATE lockstep_kv_tools_sim)
