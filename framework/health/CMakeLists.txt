find_package(Boost 1.81 REQUIRED COMPONENTS json)

lockstep_library(health
  SOURCES assessment.cc configuration_checks.cc member_checks.cc quorum_checks.cc report.cc standby_report.cc survey.cc tolerance.cc zones.cc
  HEADERS assessment.h checks.h report.h standby_report.h survey.h tolerance.h zones.h
  DEPS lockstep_base lockstep_edge lockstep_fiber lockstep_replica lockstep_runtime
  LIBS absl::statusor absl::strings absl::str_format absl::time Boost::json)
