lockstep_library(log_sim
  SOURCES log_model.cc log_universe.cc
  HEADERS log_model.h log_universe.h
  DEPS lockstep_base lockstep_log lockstep_replication_models lockstep_sim lockstep_sim_cluster
  LIBS absl::strings)
