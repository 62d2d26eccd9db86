lockstep_library(sim_cluster
  SOURCES ambush.cc atlas.cc broken_rest.cc churn.cc client_turns.cc cluster.cc cluster_bounds.cc cluster_drills.cc cluster_end.cc cluster_progress.cc durable_image.cc event_pairs.cc member_operator.cc nemesis.cc oracle.cc peer_certificates.cc recording_observer.cc
    recovery_drill.cc redeploy_drill.cc rival_drill.cc rolling_upgrade.cc command_journal.cc self_command.cc twin.cc view_hash.cc
    failure_report.cc result_json.cc run.cc sim_test.cc simulated_store.cc stale_messages.cc store_ambush.cc universe_process.cc worker_death.cc
    cluster_attrition.cc cluster_outages.cc cluster_rest.cc cluster_stop_check.cc companion.cc disk_history.cc exemptions.cc intact_copies.cc log_damage.cc loss_claims.cc operator_mistakes.cc stray_process.cc rival_drill_conflict.cc rival_drill_snapshots.cc
  HEADERS ambush.h atlas.h broken_rest.h churn.h client_turns.h cluster.h durable_image.h event_pairs.h failure_report.h member_operator.h mutants.h nemesis.h oracle.h peer_certificates.h recording_observer.h result_json.h rolling_upgrade.h run.h
    intact_copies.h log_damage.h operator_mistakes.h stray_process.h
    command_journal.h run_hooks.h self_command.h shard_count.h test_registry.h time_bound.h twin.h
    recovery_drill.h redeploy_drill.h rival_drill.h view_hash.h sealed_store.h sim_test.h simulated_store.h stale_messages.h store_ambush.h trace_fields.h universe_process.h worker_death.h workload.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_runtime lockstep_raft lockstep_edge lockstep_log lockstep_members lockstep_replica lockstep_node lockstep_sim
       lockstep_recovery lockstep_sim_report lockstep_sim_shrink lockstep_checkers lockstep_store lockstep_wire
  LIBS absl::status absl::statusor absl::strings absl::str_format)

find_package(Boost 1.81 REQUIRED COMPONENTS json)
target_link_libraries(lockstep_sim_cluster PRIVATE Boost::json)

# Only to own the Env that it makes for a store.
find_package(RocksDB CONFIG REQUIRED)
target_link_libraries(lockstep_sim_cluster PRIVATE RocksDB::rocksdb-shared)

target_sources(lockstep_sim_cluster
  PRIVATE premises/flush_watch.cc premises/peer_premises.cc premises/group_premises.cc premises/log_premises.cc premises/read_premises.cc premises/replica_premises.cc
  PUBLIC FILE_SET HEADERS FILES premises/premise.h premises/fair_share.h premises/departure_premises.h premises/group_premises.h premises/log_premises.h premises/read_premises.h premises/replica_premises.h)
