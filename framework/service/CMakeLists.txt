lockstep_library(service
  SOURCES
    backfills.cc backlog.cc channels.cc command_runner.cc courier.cc handler_failure.cc handler_output.cc handler_run.cc handlers.cc http_post.cc
    inspector.cc leader_duties.cc outbox.cc own_requests.cc outbox_history.cc receivers.cc row_cache.cc rows.cc stored_schema.cc tables.cc timers.cc typed_machine.cc
    function_samples.cc manifest.cc manifest_file.cc manifest_text.cc remembered_keys.cc restore_marks.cc method_guard.cc method_records.cc sample_values.cc slot_keys.cc
    call_keys.cc call_record.cc edge_handlers.cc shard_pools.cc
    leader_types.cc record_upkeep.cc routing_evidence.cc sample_crashes.cc undeclared_tables.cc
    request_generator.cc typed_program.cc value_check.cc value_json.cc
    admin_methods.cc authenticator.cc event_waits.cc group_quota.cc local_group.cc proto_schema.cc reflection.cc relay.cc service.cc service_gate.cc
    service_groups.cc service_monitor.cc typed_port.cc
    slots/slot_backup.cc slots/slot_causes.cc slots/slot_set.cc slots/slot_manager.cc slots/slot_map.cc
    crashed_batch.cc index_cache.cc unindexed_rows.cc upgrade/migration_trial.cc upgrade/patient_leader.cc upgrade/upgrade_attempt.cc
    upgrade/upgrade_coordinator.cc upgrade/upgrade_members.cc upgrade/upgrade_pause.cc upgrade/upgrade_recovery.cc upgrade/scratch_store.cc
  HEADERS
    backfills.h backlog.h channels.h command_runner.h duty_failure.h handler_failure.h handler_output.h handler_run.h handler_step.h handlers.h inspector.h leader_duties.h outbox.h own_requests.h
    outbox_history.h post_gate.h receivers.h row_cache.h rows.h service_format.h stored_schema.h tables.h timers.h typed_machine.h value_check.h
    function_samples.h manifest.h manifest_file.h manifest_text.h remembered_keys.h restore_marks.h method_guard.h method_records.h sample_values.h slot_keys.h
    call_keys.h call_record.h edge_handlers.h shard_pools.h
    leader_types.h record_upkeep.h routing_evidence.h sample_crashes.h undeclared_tables.h
    request_generator.h typed_program.h value_json.h
    admin_methods.h authenticator.h event_waits.h group_link.h group_quota.h local_group.h proto_schema.h reflection.h relay.h service_gate.h
    service_groups.h service_monitor.h typed_port.h
    slots/slot_backup.h slots/slot_causes.h slots/slot_set.h slots/slot_manager.h slots/slot_map.h
    index_cache.h upgrade/migration_trial.h upgrade/patient_leader.h upgrade/upgrade_attempt.h
    upgrade/upgrade_coordinator.h upgrade/upgrade_members.h upgrade/upgrade_pause.h upgrade/upgrade_recovery.h upgrade/scratch_store.h
  DEPS lockstep_access lockstep_base lockstep_fiber lockstep_machine lockstep_members lockstep_runtime lockstep_edge lockstep_calls lockstep_gateway
    lockstep_placement lockstep_raft lockstep_recovery lockstep_replica lockstep_node lockstep_telemetry lockstep_wire
  LIBS absl::cleanup absl::status absl::statusor absl::str_format absl::strings absl::time protobuf::libprotobuf)
