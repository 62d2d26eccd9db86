lockstep_library(fiber
  SOURCES scheduler.cc stack.cc timer_queue.cc
  HEADERS parallel.h sanitizers.h scheduler.h stack.h sync.h timer_queue.h
  DEPS lockstep_base
  LIBS Boost::context)
