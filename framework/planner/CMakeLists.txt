lockstep_library(planner
  SOURCES balance.cc draft.cc leaders.cc placement.cc planner.cc repairs.cc resizes.cc
  HEADERS draft.h placement.h planner.h rules.h
  DEPS lockstep_base
  LIBS absl::inlined_vector absl::strings)
