find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(doctor
  SOURCES checks.cc doctor_command.cc report.cc schedule_command.cc survey.cc
  HEADERS checks.h commands.h report.h survey.h
  DEPS lockstep_cli lockstep_backups lockstep_system_proto
  LIBS absl::status absl::statusor absl::strings absl::time CLI11::CLI11 Boost::json)
