lockstep_test(system_test
  SOURCES bank_cluster.cc recovery_test.cc stamp_clock_test.cc
  DEPS lockstep_system_sim lockstep_recovery lockstep_sim_interpose LABELS sim)
