find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(sim_scenario
  SOURCES answer_model.cc call_text.cc extra_hosts.cc http_mock.cc observed_machine.cc protocol_run.cc replayed_machine.cc scenario_workload.cc
    in_memory_service.cc notify_check.cc pending_work.cc script.cc service_model.cc service_upgrade.cc settings_check.cc simulation.cc stage.cc starting_state.cc
    effect_faults.cc handler_drill.cc handler_events.cc outcome_tally.cc scratch_state.cc what_if.cc
  HEADERS answer_model.h call_text.h extra_hosts.h http_mock.h observed_machine.h protocol_run.h replayed_machine.h scenario_workload.h
    notify_check.h pending_work.h script.h service_model.h service_upgrade.h settings_check.h stage.h starting_state.h
    effect_faults.h handler_drill.h handler_events.h message_key.h outcome_tally.h scratch_state.h what_if.h
  DEPS lockstep_backups lockstep_calls lockstep_recovery lockstep_replica lockstep_service lockstep_base lockstep_checkers lockstep_edge lockstep_machine lockstep_members lockstep_sim lockstep_sim_backups lockstep_sim_cluster lockstep_sim_report lockstep_store lockstep_wire
  LIBS Boost::json)
target_link_libraries(lockstep_sim_scenario PUBLIC lockstep_client)
