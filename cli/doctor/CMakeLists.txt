find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(doctor
  SOURCES cluster_survey.cc doctor_command.cc schedule_command.cc
  HEADERS cluster_survey.h commands.h
  DEPS lockstep_cli lockstep_backups lockstep_health lockstep_system_proto
  LIBS absl::status absl::statusor absl::strings absl::time CLI11::CLI11 Boost::json)
