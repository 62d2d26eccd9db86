lockstep_library(recovery
  SOURCES archived_replay.cc backup_pipe.cc following_groups.cc new_cluster.cc combined_backup.cc directory_builder.cc force_new_cluster.cc loaded_backup.cc log_tail.cc offline_backup.cc rehearsal.cc restore.cc restored_groups.cc
  HEADERS archived_replay.h backup_pipe.h backup_sequel.h following_groups.h new_cluster.h combined_backup.h trial_restore.h directory_builder.h force_new_cluster.h kept_files.h loaded_backup.h log_tail.h recording_context.h offline_backup.h offline_context.h rehearsal.h restore.h restored_groups.h
  DEPS lockstep_store lockstep_base lockstep_fiber lockstep_runtime lockstep_machine lockstep_raft lockstep_wire lockstep_log lockstep_members
    lockstep_replica lockstep_node
  LIBS absl::status absl::statusor absl::strings absl::time)
