lockstep_library(kv_testing
  SOURCES kv_model.cc kv_model_leases.cc kv_workload.cc
  HEADERS counting_store.h failing_group_calls.h kv_model.h kv_workload.h
  DEPS lockstep_base lockstep_kv_state lockstep_kv_proto lockstep_machine
  LIBS absl::strings)

# Calls whose answers checkers understand; in both worlds.
lockstep_library(kv_call
  SOURCES kv_call.cc
  HEADERS kv_call.h
  DEPS lockstep_base lockstep_kv_proto lockstep_checkers lockstep_edge
  LIBS absl::strings)

# API servers of Kubernetes, in both worlds.
lockstep_library(kv_kube
  SOURCES kube_api_server.cc
  HEADERS kube_api_server.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_kv_proto lockstep_checkers lockstep_edge
  LIBS absl::strings)

# What drives whole clusters: apart, because it needs the simulator.
lockstep_library(kv_sim
  SOURCES alarm_log.cc audit_monitor.cc keys_comparison.cc exemptions.cc kv_sim_workload.cc
    lost_answers.cc lost_time.cc prediction_checker.cc retention_monitor.cc staleness_monitor.cc user_rate_monitor.cc
  HEADERS alarm_log.h audit_monitor.h delay_witness.h exemptions.h forwarding_machine.h keys_comparison.h kv_sim_workload.h
    lost_answers.h lost_time.h prediction_checker.h retention_monitor.h staleness_monitor.h user_rate_monitor.h
  DEPS lockstep_access lockstep_base lockstep_fiber lockstep_machine lockstep_kv lockstep_kv_api lockstep_kv_proto lockstep_kv_call lockstep_kv_kube lockstep_checkers lockstep_edge
    lockstep_node lockstep_runtime lockstep_wire lockstep_sim lockstep_sim_cluster lockstep_kv_state lockstep_kv_testing
  LIBS absl::strings)
