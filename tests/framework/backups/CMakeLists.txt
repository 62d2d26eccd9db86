lockstep_test(backups_test
  SOURCES archive_test.cc period_units_test.cc s3_test.cc s3_trouble_test.cc sealed_snapshot_test.cc
  DEPS lockstep_backups lockstep_sim_backups LABELS kv)
