lockstep_library(system_sim
  SOURCES admin_calls.cc keyspaces_sim_workload.cc memory_restore.cc ranges_history.cc ranges_sim_client.cc ranges_sim_workload.cc resumed_watches.cc resumed_feed.cc vote_monitor.cc
  HEADERS admin_calls.h keyspaces_sim_workload.h memory_restore.h ranges_history.h ranges_sim_client.h ranges_sim_workload.h resumed_watches.h resumed_feed.h vote_monitor.h
  DEPS lockstep_base lockstep_edge lockstep_node lockstep_checkers lockstep_ranges lockstep_sim_cluster lockstep_kv_sim lockstep_kv_proto lockstep_runtime
    lockstep_ranges_client lockstep_ranges_proto lockstep_system lockstep_system_proto lockstep_recovery lockstep_store
    lockstep_ranges_backup lockstep_sim_backups lockstep_sim_report
  LIBS absl::strings)

target_sources(lockstep_system_sim PRIVATE backup_auditor.cc layout_operator.cc lock_monitor.cc PUBLIC FILE_SET HEADERS FILES backup_auditor.h layout_operator.h lock_monitor.h)

target_sources(lockstep_system_sim PRIVATE chain_restorer.cc ranges_sim_probes.cc feed_consumer.cc feed_oracle.cc PUBLIC FILE_SET HEADERS FILES feed_consumer.h feed_oracle.h)

lockstep_library(partition_sim
  SOURCES partition/checked_partition.cc partition/partition_episode.cc partition/partition_model.cc partition/request_source.cc
    partition/large_ranges_model.cc partition/restore_episode.cc
  HEADERS partition/checked_partition.h partition/episodes.h partition/partition_model.h partition/request_source.h
  DEPS lockstep_base lockstep_fiber lockstep_ranges lockstep_ranges_proto lockstep_ranges_state lockstep_replication_models lockstep_sim lockstep_store
  LIBS absl::strings)

lockstep_library(serial_sim
  SOURCES serial/administrator.cc serial/bad_requests.cc serial/client_steps.cc serial/cluster_drills.cc serial/commit_drills.cc serial/rig.cc
    serial/access_drill.cc serial/layout_drill.cc serial/port_drills.cc serial/size_drills.cc serial/serial_workload.cc serial/transactions.cc
  HEADERS serial/administrator.h serial/drills.h serial/rig.h serial/serial_workload.h serial/transactions.h
  DEPS lockstep_partition_sim lockstep_system_sim
  LIBS absl::strings absl::str_format)

lockstep_library(mixed_sim
  SOURCES mixed/admin_operations.cc mixed/answers.cc mixed/auth_model.cc mixed/auth_operations.cc mixed/backup_operations.cc
    mixed/catalog_operations.cc mixed/cluster_model.cc mixed/features.cc mixed/keyspace_model.cc mixed/kv_operations.cc
    mixed/lease_operations.cc mixed/lease_outages.cc mixed/ledger.cc mixed/lock_operations.cc mixed/mixed_workload.cc mixed/turn.cc
    mixed/quota_operations.cc mixed/watch_stream.cc
  HEADERS mixed/answers.h mixed/auth_model.h mixed/cluster_model.h mixed/features.h mixed/keyspace_model.h mixed/lease_outages.h mixed/ledger.h
    mixed/mixed_workload.h mixed/operations.h mixed/referee.h mixed/turn.h
  DEPS lockstep_system_sim lockstep_kv_testing lockstep_kv_backup lockstep_kv_gateway lockstep_gateway lockstep_recovery lockstep_store
    lockstep_kv_api lockstep_kv_state lockstep_members lockstep_raft lockstep_replica lockstep_sim lockstep_telemetry lockstep_diagnostics
    lockstep_top_proto
  LIBS absl::strings)
target_sources(lockstep_mixed_sim PRIVATE mixed/tracing.cc mixed/message_text.cc mixed/collisions.cc mixed/cache_operations.cc mixed/ranges_json.cc)
target_link_libraries(lockstep_mixed_sim PRIVATE lockstep_kv_cache protobuf::libprotobuf)
