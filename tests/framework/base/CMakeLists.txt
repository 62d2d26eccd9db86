lockstep_test(base_test SOURCES computed_once_test.cc early_warning_test.cc DEPS lockstep_base)
