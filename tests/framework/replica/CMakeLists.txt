lockstep_test(replica_test
  SOURCES admission_test.cc appended_requests_test.cc applier_test.cc client_sessions_test.cc crash_file_test.cc effect_order_test.cc effect_runner_test.cc late_registration_test.cc
    log_backlog_test.cc proposals_test.cc reads_test.cc reconfiguration_test.cc replica_test.cc row_segments_test.cc
    snapshot_store_test.cc store_space_test.cc time_test.cc write_window_test.cc
  DEPS lockstep_replica lockstep_store lockstep_raft_test_support MUTANTS)

# Several real replicas, without a node around them.
lockstep_test(replica_group_test
  SOURCES group_hosting_test.cc group_ids_test.cc group_leadership_test.cc group_monitoring_test.cc group_questions_test.cc group_recovery_test.cc
    group_requests_test.cc group_stamps_test.cc group_universe_test.cc replica_group.cc
  DEPS lockstep_replica lockstep_store MUTANTS)
