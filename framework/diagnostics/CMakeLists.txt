find_package(Boost 1.81 REQUIRED COMPONENTS json)

lockstep_library(diagnostics
  SOURCES member_report.cc
    group_evidence.cc health_module.cc peer_probe.cc restart_module.cc slow_service.cc warning_module.cc
  HEADERS member_report.h
    group_evidence.h health_module.h peer_probe.h restart_module.h slow_service.h warning_module.h
  DEPS lockstep_base lockstep_fiber lockstep_members lockstep_runtime lockstep_node lockstep_health lockstep_telemetry
  LIBS absl::statusor absl::strings Boost::json)
target_compile_definitions(lockstep_diagnostics PRIVATE LOCKSTEP_VERSION="${PROJECT_VERSION}")
