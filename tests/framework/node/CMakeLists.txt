lockstep_test(node_test
  SOURCES census_test.cc group_client_test.cc group_records_test.cc identity_test.cc inspect_test.cc node_config_test.cc node_members_test.cc
          node_metrics_test.cc node_options_test.cc peer_transport_test.cc pulse_test.cc rivalry_test.cc scrubber_test.cc seed_test.cc shard_test.cc snapshot_transfer_test.cc
          snapshot_turns_test.cc start_records_test.cc storage_watch_test.cc store_care_test.cc twin_file_test.cc
  DEPS lockstep_node lockstep_store MUTANTS)
