lockstep_test(fiber_test SOURCES scheduler_test.cc stack_test.cc sync_test.cc timer_queue_test.cc DEPS lockstep_fiber)
