lockstep_test(telemetry_test
  SOURCES load_test.cc log_line_test.cc proposal_tracker_test.cc trace_context_test.cc
  DEPS lockstep_telemetry lockstep_replica lockstep_net)
