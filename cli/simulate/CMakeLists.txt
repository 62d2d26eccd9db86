# The simulator of Lockstep's own services.
add_executable(lockstep-sim main.cc allocator.cc mutant_table.cc universe.cc document_runs.cc seed_mix.cc)
target_link_libraries(lockstep-sim PRIVATE
  lockstep_flags lockstep_sim_campaign lockstep_kv_sim lockstep_system_sim lockstep_mixed_sim lockstep_docs_testing
  lockstep_sim_backups lockstep_store lockstep_sim_interpose lockstep_mutants_on)
