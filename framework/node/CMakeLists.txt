lockstep_library(node
  SOURCES
    client_port.cc group_client.cc group_service.cc group_state.cc hosted_groups.cc main_group_news.cc node.cc node_networks.cc node_options.cc
    shard.cc wildcard_network.cc
    backup/backup_file.cc backup/backup_service.cc backup/online_backup.cc backup/pins.cc backup/history_calls.cc backup/seed.cc
    admin_service.cc modules/callback_adapter.cc modules/exception_guard.cc modules/group.cc modules/group_modules.cc modules/module.cc
    modules/outside_network.cc storage/file_purge.cc storage/lost_tail.cc
    config/initial_cluster.cc config/node_config.cc config/node_settings.cc config/setting.cc config/tls_settings.cc config/urls.cc
    directory/group_records.cc directory/identity.cc directory/inspect.cc directory/outdated.cc directory/peer_records.cc
    directory/start_records.cc directory/twin_file.cc
    monitoring/node_health.cc monitoring/node_metrics.cc monitoring/top_service.cc
    peers/join.cc peers/node_members.cc peers/peer_admission.cc peers/peer_schemes.cc peers/peer_transport.cc peers/pulse.cc
    snapshots/snapshot_exchange.cc snapshots/snapshot_rows.cc snapshots/snapshot_transfer.cc
    freshest_state.cc group_calls.cc peers/node_calls.cc
    safety/census.cc safety/copy_report.cc safety/member_safety.cc safety/rival_watch.cc safety/running_members.cc
    safety/history_report.cc safety/rivalry.cc safety/gave_way_file.cc safety/giving_way.cc
    storage/scrubber.cc storage/storage_watch.cc storage/store_care.cc storage/store_return.cc
    threads/client_threads.cc threads/forwarded_call.cc threads/forwarded_http.cc threads/forwarded_stream.cc
    threads/port_dispatcher.cc threads/relay.cc threads/thread_port.cc threads/view_lender.cc threads/view_source.cc
    monitoring/service_health.cc monitoring/malformed_states.cc monitoring/member_metrics.cc
    holds/entry_resolution.cc holds/held_groups.cc holds/hold_calls.cc
    encryption/record_file.cc encryption/sealed_disk.cc safety/restart_calls.cc storage/older_store.cc peers/link_meter.cc
    backup/archive_part.cc backup/archive_source.cc
  HEADERS
    client_port.h port_budget.h group_client.h group_host.h group_service.h hosted_groups.h main_group_news.h marks.h mutants.h node.h node_networks.h
    node_options.h public_id.h shard.h timeouts.h wildcard_network.h
    backup/backup_file.h backup/backup_options.h backup/backup_scheduler.h backup/backup_service.h backup/online_backup.h backup/seed.h
    backup/pins.h backup/history_calls.h backup/clock_reading.h backup/placed_backup.h backup/archive_part.h backup/archive_source.h
    admin_service.h modules/callback_adapter.h modules/exception_guard.h modules/group_manager.h modules/group_modules.h
    config/initial_cluster.h config/node_config.h config/node_settings.h config/tls_settings.h config/urls.h
    directory/group_records.h directory/identity.h directory/inspect.h directory/outdated.h directory/peer_records.h
    directory/start_records.h directory/twin_file.h
    monitoring/node_health.h monitoring/node_metrics.h monitoring/process_figures.h monitoring/service_health.h monitoring/shard_counts.h
    monitoring/malformed_states.h monitoring/member_metrics.h monitoring/top_service.h
    peers/join.h peers/node_members.h peers/peer_admission.h peers/link_meter.h peers/peer_counts.h peers/peer_schemes.h peers/peer_transport.h
    peers/node_calls.h peers/node_methods.h peers/pulse.h peers/clock_report.h
    snapshots/snapshot_exchange.h snapshots/snapshot_rows.h snapshots/snapshot_transfer.h snapshots/snapshot_turns.h
    budgeted_group_service.h freshest_state.h group_calls.h
    safety/census.h safety/copy_report.h safety/member_safety.h safety/rival_watch.h safety/running_members.h
    safety/history_report.h safety/rivalry.h safety/gave_way_file.h safety/giving_way.h peers/refusal_filter.h directory/recorded_history.h
    storage/file_purge.h storage/lost_tail.h storage/older_store.h storage/scrubber.h storage/storage_watch.h storage/store_care.h storage/store_reader.h storage/store_return.h
    threads/client_threads.h threads/forwarded_call.h threads/forwarded_http.h threads/forwarded_stream.h
    threads/port_dispatcher.h threads/relay.h threads/thread_port.h threads/view_lender.h threads/view_source.h
    threads/thread_service.h
    holds/entry_resolution.h holds/held_groups.h holds/hold_calls.h
    encryption/node_cipher.h encryption/record_file.h encryption/sealed_directory.h encryption/sealed_disk.h
    directory/identity_fit.h safety/restart_calls.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_machine lockstep_raft lockstep_wire lockstep_edge
          lockstep_metrics lockstep_log lockstep_members lockstep_replica lockstep_telemetry
  LIBS absl::status absl::statusor absl::strings absl::time)
