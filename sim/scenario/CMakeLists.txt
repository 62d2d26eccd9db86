lockstep_library(sim_scenario
  SOURCES answer_model.cc extra_hosts.cc http_mock.cc observed_machine.cc protocol_run.cc replayed_machine.cc scenario_workload.cc
    script.cc service_upgrade.cc simulation.cc stage.cc
  HEADERS answer_model.h extra_hosts.h http_mock.h observed_machine.h protocol_run.h replayed_machine.h scenario_workload.h
    script.h service_upgrade.h stage.h
  DEPS lockstep_base lockstep_checkers lockstep_edge lockstep_machine lockstep_members lockstep_sim lockstep_sim_cluster lockstep_store)
target_link_libraries(lockstep_sim_scenario PUBLIC lockstep_client)
