lockstep_library(conformance_machine
  SOURCES machine_commands.cc machine_damage.cc machine_formats.cc machine_queries.cc machine_restore.cc machine_script.cc
    machine_standby.cc machine_storage.cc machine_twins.cc machine_work.cc script.cc
  HEADERS conformance.h machine_script.h machine_work.h memory_file.h requests.h script.h
  DEPS lockstep_mixed_sim lockstep_base lockstep_fiber lockstep_wire lockstep_edge lockstep_members lockstep_store lockstep_sim lockstep_sim_cluster lockstep_sim_scenario
    lockstep_backups lockstep_bbolt lockstep_kv_api lockstep_kv_backup lockstep_kv_state lockstep_kv_testing
  LIBS absl::strings)

find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(kv_tools_sim
  SOURCES tools/bolt_builder.cc tools/bolt_episodes.cc tools/cache_episodes.cc tools/episodes.cc tools/etcd_database.cc
    tools/migration_episodes.cc tools/relay.cc tools/snapshot_episodes.cc tools/summary_episodes.cc
  DEPS lockstep_conformance
  LIBS Boost::json)

lockstep_library(conformance
  SOURCES api_script.cc auth_scenarios.cc http_scenarios.cc lease_scenarios.cc migration_scenarios.cc operator_scenarios.cc
    fairness_scenarios.cc large_read_scenarios.cc quota_scenarios.cc request_scenarios.cc watch_scenarios.cc
  HEADERS api_script.h
  DEPS lockstep_conformance_machine lockstep_kv lockstep_gateway lockstep_kv_gateway lockstep_kv_migration lockstep_kv_proto lockstep_node lockstep_runtime
  LIBS absl::strings)

lockstep_library(partition_models
  SOURCES models/chain_doubles.cc models/chain_episode.cc models/lone_partition.cc models/split_keyspace.cc
    models/staggered_backup.cc models/transfer_episode.cc
  DEPS lockstep_conformance_machine lockstep_partition_sim lockstep_ranges lockstep_ranges_backup lockstep_ranges_client
    lockstep_ranges_proto lockstep_ranges_state)

lockstep_library(kv_models
  SOURCES models/catalog_episode.cc models/catalog_model.cc models/gate_episode.cc models/guard_episode.cc models/models.cc
    models/plan_judge.cc models/planner_episode.cc models/polled_round.cc models/token_episode.cc
  DEPS lockstep_partition_models lockstep_access lockstep_placement lockstep_planner lockstep_system)

lockstep_library(kv_methods
  SOURCES methods/admin_commands.cc methods/any_flags.cc methods/any_method.cc methods/etcd_switch.cc methods/failing_calls.cc methods/faulty_machines.cc
    methods/hold_commands.cc methods/method_table.cc methods/layout_commands.cc methods/methods.cc methods/partial_restores.cc methods/repair_commands.cc
    methods/served_cluster.cc methods/standby_switch.cc methods/undo_commands.cc
  DEPS lockstep_conformance lockstep_client lockstep_diagnostics lockstep_kv_undo lockstep_restore_attempt lockstep_system lockstep_system_proto
    lockstep_health lockstep_kv_standby lockstep_kv_tools_sim lockstep_server lockstep_sim_backups lockstep_system_sim lockstep_telemetry
  LIBS protobuf::libprotobuf)
