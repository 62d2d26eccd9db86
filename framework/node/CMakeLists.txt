lockstep_library(node
  SOURCES backup_file.cc backup_service.cc online_backup.cc
    client_port.cc group_client.cc group_records.cc group_service.cc group_state.cc hosted_groups.cc identity.cc initial_cluster.cc inspect.cc
    join.cc node.cc node_config.cc node_health.cc node_members.cc node_metrics.cc node_networks.cc node_options.cc
    outdated.cc peer_admission.cc peer_records.cc peer_transport.cc pulse.cc scrubber.cc seed.cc shard.cc snapshot_exchange.cc
    snapshot_rows.cc snapshot_transfer.cc start_records.cc storage_watch.cc store_care.cc store_return.cc
    tls_settings.cc twin_file.cc urls.cc peer_schemes.cc wildcard_network.cc
  HEADERS backup_file.h backup_options.h backup_service.h online_backup.h
    client_port.h group_client.h group_host.h group_records.h group_service.h hosted_groups.h identity.h initial_cluster.h inspect.h join.h marks.h mutants.h
    node.h node_config.h node_health.h node_members.h node_metrics.h node_networks.h node_options.h outdated.h
    peer_admission.h peer_counts.h peer_records.h peer_transport.h process_figures.h pulse.h scrubber.h seed.h shard.h shard_counts.h
    snapshot_exchange.h snapshot_rows.h snapshot_transfer.h snapshot_turns.h start_records.h storage_watch.h
    store_care.h store_reader.h store_return.h timeouts.h tls_settings.h twin_file.h urls.h peer_schemes.h wildcard_network.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_machine lockstep_raft lockstep_wire lockstep_edge
          lockstep_metrics lockstep_log lockstep_members lockstep_replica
  LIBS absl::status absl::statusor absl::strings)
