lockstep_library(bbolt
  SOURCES reader.cc writer.cc
  HEADERS format.h reader.h writer.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime
  LIBS absl::status absl::statusor absl::strings absl::span)
