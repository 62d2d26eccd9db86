lockstep_test(cluster_test
  SOURCES ambush_test.cc churn_test.cc cluster_test.cc durable_image_test.cc event_pairs_test.cc failure_report_test.cc group_kinds_test.cc leadership_test.cc many_groups_test.cc
          nemesis_test.cc older_copy_test.cc oracle_test.cc overload_test.cc small_cluster.h
  DEPS lockstep_sim_cluster lockstep_store lockstep_edge MUTANTS)
set_tests_properties(cluster_test PROPERTIES COST 100 TIMEOUT 1200)  # under sanitizers it is the longest, so it starts first
