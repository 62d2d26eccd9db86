# What a replica does for any state machine, on simulated nodes.
lockstep_test(machine_test
  SOURCES apply_failure_test.cc divergence_test.cc founding_test.cc hash_comparison_test.cc leader_context_test.cc machine_version_test.cc replay_test.cc
  DEPS lockstep_sim_cluster lockstep_store lockstep_edge MUTANTS)

add_executable(faulty-machine faulty_machine_main.cc)
target_link_libraries(faulty-machine PRIVATE lockstep_flags lockstep_server lockstep_mutants_off absl::hash absl::time)
set_target_properties(faulty-machine PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
