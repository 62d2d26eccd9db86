find_package(Boost 1.81 REQUIRED COMPONENTS json)

lockstep_library(access
  SOURCES audit_chain.cc audit_log.cc credentials.cc gate.cc jwt.cc jwt_verifier.cc key_set.cc quota.cc user_rates.cc web_policy.cc
  HEADERS audit_chain.h audit_log.h call.h credentials.h gate.h jwt.h jwt_verifier.h key_set.h method_policy.h mutants.h quota.h user_rates.h web_policy.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_runtime lockstep_edge
  LIBS absl::cleanup absl::function_ref absl::status absl::statusor absl::strings absl::time Boost::json)
