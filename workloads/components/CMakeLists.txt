lockstep_library(trial SOURCES trial.cc DEPS lockstep_edge lockstep_sim_scenario)

lockstep_library(edge_trials
  SOURCES edge/budgets.cc edge/certificates.cc edge/grpc_calls.cc edge/grpc_client.cc edge/grpc_overload.cc edge/grpc_port.cc edge/http2_peer.cc
    edge/http2_server.cc edge/http_client.cc edge/http_server.cc edge/outside_connections.cc edge/outside_routes.cc edge/tls.cc edge/web_sockets.cc
  DEPS lockstep_trial)

lockstep_library(storage_trials
  SOURCES storage/archive.cc storage/backup_files.cc storage/directory.cc storage/memory_target.cc storage/s3.cc storage/s3_keys.cc
  DEPS lockstep_backups lockstep_encryption lockstep_replication_models lockstep_sim_backups lockstep_trial)

lockstep_library(node_trials
  SOURCES node/admin.cc node/doctor.cc node/fleet.cc node/load.cc node/made_up_cluster.cc node/pages.cc node/scheduler.cc
    node/served_node.cc node/settings.cc node/stopped_node.cc node/tracing.cc
  DEPS lockstep_diagnostics lockstep_edge_trials lockstep_health lockstep_replication_models lockstep_server_proto lockstep_storage_trials lockstep_top_proto)

find_package(CLI11 REQUIRED)
lockstep_library(flag_parser SOURCES node/flag_parser.cc DEPS lockstep_server LIBS CLI11::CLI11)
lockstep_library(server_trials
  SOURCES edge/result_forecast.cc node/events.cc node/flag_rules.cc node/flags.cc node/restarts.cc peers/node_calls.cc
  DEPS lockstep_flag_parser lockstep_node_trials)
lockstep_library(start_trials
  SOURCES node/config_files.cc node/first_start.cc node/plans.cc node/rehearsals.cc storage/s3_settings.cc
  DEPS lockstep_server_trials)

lockstep_library(warning_trials SOURCES node/trends.cc node/warnings.cc DEPS lockstep_node_trials lockstep_service lockstep_system)

lockstep_library(peer_trials SOURCES peers/membership.cc peers/snapshots.cc DEPS lockstep_node lockstep_replication_models lockstep_store lockstep_trial)

lockstep_library(operator_trials SOURCES peers/entry_resolution.cc peers/rivalry.cc peers/stray_frames.cc storage/audit_log.cc
  storage/file_purge.cc
  DEPS lockstep_access lockstep_node_trials)
lockstep_library(shard_trials
  SOURCES node/monitors.cc node/online_backups.cc peers/neighbours.cc peers/routing.cc storage/store_return.cc
  DEPS lockstep_node_trials lockstep_placement)
lockstep_library(log_archive_trial SOURCES node/log_archive.cc DEPS lockstep_node_trials lockstep_server)
lockstep_library(components_sim SOURCES run.cc
  DEPS lockstep_log_archive_trial lockstep_operator_trials lockstep_peer_trials lockstep_shard_trials lockstep_start_trials lockstep_warning_trials)
