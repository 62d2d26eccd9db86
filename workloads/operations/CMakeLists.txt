lockstep_library(operations_sim
  SOURCES deploys_run.cc runs.cc volumes_run.cc
  HEADERS runs.h
  DEPS lockstep_base lockstep_client lockstep_edge lockstep_recovery lockstep_server lockstep_service lockstep_sim lockstep_sim_cluster lockstep_sim_scenario lockstep_system
  LIBS absl::strings)
