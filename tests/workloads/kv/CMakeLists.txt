lockstep_test(kv_testing_test
  SOURCES alarm_log_test.cc kv_call_test.cc lease_book_test.cc lost_answers_test.cc retention_monitor_test.cc rights_log_test.cc
  DEPS lockstep_kv lockstep_kv_call lockstep_kv_sim lockstep_edge lockstep_sim_interpose LABELS kv)
lockstep_test(kv_auth_sim_test SOURCES auth_sim_test.cc keys_comparison_test.cc MUTANTS
  DEPS lockstep_kv lockstep_kv_sim lockstep_sim_interpose LABELS kv)
lockstep_test(watch_sim_test SOURCES kube_sim_test.cc watch_sim_test.cc DEPS lockstep_kv_sim lockstep_sim_interpose MUTANTS LABELS kv)
