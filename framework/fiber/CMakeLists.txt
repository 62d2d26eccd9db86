lockstep_library(fiber
  SOURCES client_limit.cc scheduler.cc stack.cc timer_queue.cc
  HEADERS client_limit.h parallel.h sanitizers.h scheduler.h stack.h sync.h timer_queue.h
  DEPS lockstep_base
  LIBS Boost::context)
