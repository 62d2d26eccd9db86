lockstep_test(fiber_test SOURCES client_limit_test.cc scheduler_test.cc stack_test.cc sync_test.cc timer_queue_test.cc DEPS lockstep_fiber)
