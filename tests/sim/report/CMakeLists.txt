lockstep_test(report_test
  SOURCES page_test.cc story_test.cc timeline_test.cc
  DEPS lockstep_sim_report LABELS sim)
