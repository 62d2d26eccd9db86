lockstep_test(kv_testing_test
  SOURCES alarm_log_test.cc kv_call_test.cc lost_answers_test.cc lost_time_test.cc retention_monitor_test.cc
  DEPS lockstep_kv lockstep_kv_call lockstep_kv_sim lockstep_edge lockstep_sim_interpose LABELS kv)
lockstep_test(kv_auth_sim_test SOURCES auth_sim_test.cc keys_comparison_test.cc MUTANTS
  DEPS lockstep_kv lockstep_mixed_sim lockstep_sim_interpose LABELS kv)
lockstep_test(watch_sim_test SOURCES watch_sim_test.cc DEPS lockstep_mixed_sim lockstep_sim_interpose MUTANTS LABELS kv)
