lockstep_test(health_test
  SOURCES assessment_test.cc slow_service_test.cc
  DEPS lockstep_diagnostics lockstep_health)
