lockstep_messages(ranges_messages ranges partition)

lockstep_library(ranges_proto
  SOURCES limit_checks.cc terms.cc
  HEADERS limit_checks.h messages.h terms.h
  DEPS lockstep_base lockstep_ranges_messages
  LIBS absl::status absl::strings)
