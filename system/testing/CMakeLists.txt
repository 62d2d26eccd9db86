lockstep_library(system_sim
  SOURCES admin_calls.cc keyspaces_sim_workload.cc ranges_history.cc ranges_sim_client.cc ranges_sim_workload.cc resumed_watches.cc vote_monitor.cc
  HEADERS admin_calls.h keyspaces_sim_workload.h ranges_history.h ranges_sim_client.h ranges_sim_workload.h resumed_watches.h vote_monitor.h
  DEPS lockstep_base lockstep_edge lockstep_node lockstep_checkers lockstep_ranges lockstep_sim_cluster lockstep_kv_sim lockstep_kv_proto lockstep_runtime
    lockstep_ranges_client lockstep_ranges_proto lockstep_system lockstep_system_proto
  LIBS absl::strings)

target_sources(lockstep_system_sim PRIVATE lock_monitor.cc PUBLIC FILE_SET HEADERS FILES lock_monitor.h)
