lockstep_library(sim_backups
  SOURCES archive_oracle.cc backup_bucket.cc patience_oracle.cc s3_server.cc scheduled_backups.cc standby_oracle.cc
  HEADERS archive_oracle.h backup_bucket.h patience_oracle.h s3_server.h scheduled_backups.h standby_oracle.h
  DEPS lockstep_base lockstep_backups lockstep_edge lockstep_members lockstep_node lockstep_recovery lockstep_runtime
    lockstep_sim_cluster lockstep_store lockstep_wire)
