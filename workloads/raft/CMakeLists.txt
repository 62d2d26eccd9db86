lockstep_library(raft_sim SOURCES safety.cc schedule.cc support.cc DEPS lockstep_base lockstep_raft)
