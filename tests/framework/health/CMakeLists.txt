lockstep_test(health_test
  SOURCES assessment_test.cc
  DEPS lockstep_health)
