find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)

# The simulator. Only here: the interposer and the planted bugs.
add_executable(lockstep-sim
  simulate_main.cc allocator.cc causality.cc corpus.cc event_form.cc flags.cc guidance.cc hunt.cc investigation.cc mutant_campaign.cc mutant_table.cc seed_pool.cc
  seed_run.cc tape_facts.cc tape_run.cc trial.cc twin.cc universe.cc)
target_link_libraries(lockstep-sim PRIVATE
  lockstep_flags lockstep_arguments lockstep_kv_sim lockstep_system_sim lockstep_sim_cluster lockstep_sim_shrink lockstep_sim_report lockstep_store lockstep_sim_interpose
  lockstep_mutants_on CLI11::CLI11 Boost::json)
