lockstep_test(system_test
  SOURCES bank_cluster.cc catalog_limit_test.cc recovery_test.cc repeated_commit_test.cc stamp_clock_test.cc
  DEPS lockstep_system_sim lockstep_recovery lockstep_sim_interpose LABELS sim)

lockstep_test(mixed_workload_test
  SOURCES mixed_workload_test.cc
  DEPS lockstep_mixed_sim lockstep_sim_interpose LABELS sim)

