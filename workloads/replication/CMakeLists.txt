find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(RocksDB CONFIG REQUIRED)

lockstep_library(replication_models
  SOURCES failing_store.cc request_log.cc tally_machine.cc trial.cc view_checks.cc
  DEPS lockstep_base lockstep_machine lockstep_members lockstep_raft lockstep_replica lockstep_runtime lockstep_sim lockstep_store lockstep_wire)

lockstep_library(restore_attempt SOURCES restore_attempt.cc DEPS lockstep_recovery lockstep_replication_models)

lockstep_library(consensus_trials
  SOURCES encodings_trial.cc members_trial.cc raft_trial.cc
  DEPS lockstep_replication_models lockstep_raft_sim
  LIBS Boost::json)

lockstep_library(store_trials
  SOURCES failing_files.cc file_contents_trial.cc file_errors_trial.cc policies_trial.cc sample_store.cc
          store_damage_trial.cc store_faults_trial.cc store_parts_trial.cc store_trial.cc
  DEPS lockstep_log lockstep_replication_models lockstep_store lockstep_sim_cluster
  LIBS RocksDB::rocksdb-shared)

lockstep_library(record_trials
  SOURCES crashes_trial.cc log_files_trial.cc records_trial.cc replica_files_trial.cc requests_trial.cc skips_trial.cc
  DEPS lockstep_node lockstep_replication_models)

lockstep_library(group_trial
  SOURCES bare_group.cc chain_machine.cc group_trial.cc group_trial_clients.cc group_trial_operators.cc
  DEPS lockstep_log lockstep_replication_models)

lockstep_library(replication_sim
  SOURCES applier_trial.cc calm_cluster_trial.cc replication_run.cc divergence_trial.cc offline_trial.cc recovery_trial.cc
  DEPS lockstep_consensus_trials lockstep_group_trial lockstep_node lockstep_record_trials lockstep_recovery lockstep_store_trials)
