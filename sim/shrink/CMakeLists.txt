lockstep_library(sim_shrink
  SOURCES shrinker.cc signature.cc tape_size.cc
  HEADERS shrinker.h signature.h
  DEPS lockstep_base lockstep_sim lockstep_checkers
  LIBS absl::strings absl::str_format)
