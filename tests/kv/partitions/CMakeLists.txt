lockstep_test(ranges_test
  SOURCES access_test.cc
    changes_test.cc client_test.cc partition_machine_test.cc partition_map_test.cc restored_ranges_test.cc rows_test.cc scan_holds_test.cc transfer_test.cc
  DEPS lockstep_ranges lockstep_ranges_client lockstep_ranges_state lockstep_store lockstep_net LABELS ranges)
