find_package(CLI11 REQUIRED)

# CLI11 is header-only and no installed header includes it, so users of the package do not need it.
lockstep_library(arguments
  SOURCES arguments.cc go_values.cc similar_words.cc
  HEADERS arguments.h go_values.h similar_words.h
  DEPS lockstep_base
  LIBS absl::status absl::statusor absl::strings $<BUILD_INTERFACE:CLI11::CLI11>)
