lockstep_test(base_test SOURCES computed_once_test.cc DEPS lockstep_base)
