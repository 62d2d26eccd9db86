find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(system
  SOURCES admin_service.cc catalog.cc catalog_follower.cc cluster_rows.cc cluster_status.cc config.cc keyspace_ports.cc
    backup.cc clock_poll.cc keyspace_auth.cc stamp_clock.cc system_node.cc system_rows.cc
    history_holds.cc partition_grants.cc partition_readiness.cc partition_restore.cc partition_space.cc row_fields.cc
    placement/explanation.cc placement/layout.cc placement/layout_change.cc placement/layout_service.cc placement/partition_set.cc placement/resizer.cc
    repair/diagnosis.cc repair/open_rows.cc repair/partition_repair.cc repair/repair_client.cc repair/replacement.cc
    system_health.cc
  HEADERS admin_service.h catalog.h catalog_follower.h cluster_rows.h cluster_status.h config.h keyspace_ports.h
    backup.h clock_poll.h keyspace_auth.h mutants.h stamp_clock.h system_node.h system_rows.h
    history_holds.h partition_grants.h partition_readiness.h partition_restore.h partition_space.h row_fields.h
    placement/explanation.h placement/layout.h placement/layout_change.h placement/layout_service.h placement/partition_set.h placement/resizer.h
    repair/diagnosis.h repair/open_rows.h repair/partition_repair.h repair/repair_client.h repair/replacement.h
    system_health.h
  DEPS lockstep_base lockstep_fiber lockstep_raft lockstep_runtime lockstep_members lockstep_replica lockstep_edge lockstep_node
    lockstep_recovery lockstep_kv_backup lockstep_kv lockstep_kv_api lockstep_kv_state lockstep_kv_proto lockstep_wire
    lockstep_ranges lockstep_ranges_state lockstep_ranges_proto lockstep_system_proto lockstep_placement lockstep_client lockstep_health
    lockstep_backups
  LIBS absl::cleanup absl::status absl::statusor absl::strings absl::str_format absl::time Boost::json)
target_sources(lockstep_system PRIVATE named_holds.cc lost_stamps.cc PUBLIC FILE_SET HEADERS FILES named_holds.h lost_stamps.h)
target_sources(lockstep_system PRIVATE catalog_invariants.cc placement/partition_round.cc)
