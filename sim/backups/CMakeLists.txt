lockstep_library(sim_backups
  SOURCES backup_bucket.cc scheduled_backups.cc
  HEADERS backup_bucket.h scheduled_backups.h
  DEPS lockstep_base lockstep_backups lockstep_sim_cluster)
