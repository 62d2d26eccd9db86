lockstep_test(log_test
  SOURCES log_damage_test.cc log_forged_test.cc log_keeper_test.cc log_layout_test.cc log_mutant_test.cc log_read_test.cc
          log_repair_test.cc log_replay_test.cc log_scan_test.cc log_scrub_test.cc log_seal_test.cc log_segments_test.cc log_test.cc
          log_writer_test.cc sync_mark_test.cc
  DEPS lockstep_log LIBS GTest::gmock MUTANTS)
