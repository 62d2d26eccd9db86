lockstep_library(operations_sim
  SOURCES deploys_run.cc encryption_run.cc founding_oracle.cc lifecycle_run.cc on_call_clients.cc on_call_desk.cc on_call_run.cc pod.cc rollouts_run.cc runs.cc
    savings.cc volumes_run.cc
  HEADERS founding_oracle.h on_call_clients.h on_call_desk.h pod.h runs.h savings.h
  DEPS lockstep_base lockstep_client lockstep_diagnostics lockstep_edge lockstep_encryption lockstep_health lockstep_recovery lockstep_server
    lockstep_service lockstep_sim lockstep_sim_cluster lockstep_sim_scenario lockstep_system
  LIBS absl::cleanup absl::strings)
