find_package(Boost 1.81 REQUIRED COMPONENTS json)

lockstep_library(backups
  SOURCES archive.cc receipts.cc schedule.cc scheduler.cc sealed_snapshot.cc transfer.cc s3/s3_client.cc s3/s3_target.cc s3/xml.cc
    period_units.cc s3/credentials.cc s3/key_sources.cc typed_time.cc
    log/archive_reader.cc log/archiver.cc log/archivers.cc log/cluster_logs.cc log/file_names.cc log/listing.cc log/restore_plan.cc
    log/restore_point.cc log/segment.cc log/segment_cursor.cc log/upkeep.cc log/placed_logs.cc log/source_calls.cc log/group_replay.cc
    standby/archive_follower.cc standby/fence_watch.cc standby/primary_archive.cc standby/promotion.cc standby/standby.cc standby/switch_files.cc
  HEADERS archive.h receipts.h schedule.h scheduler.h sealed_snapshot.h target.h transfer.h s3/s3_client.h s3/s3_target.h s3/xml.h
    period_units.h s3/credentials.h s3/key_sources.h typed_time.h
    log/archive_reader.h log/archiver.h log/archivers.h log/cluster_logs.h log/file_names.h log/listing.h log/restore_plan.h
    log/restore_point.h log/segment.h log/segment_cursor.h log/upkeep.h log/placed_logs.h log/source_calls.h log/group_replay.h
    standby/archive_follower.h standby/fence_watch.h standby/primary_archive.h standby/promotion.h standby/standby.h standby/switch_files.h
  DEPS lockstep_base lockstep_runtime lockstep_edge lockstep_fiber lockstep_members lockstep_node lockstep_recovery lockstep_ciphers
    lockstep_machine lockstep_raft lockstep_replica
  LIBS absl::cleanup absl::status absl::statusor absl::str_format absl::strings absl::time Boost::json)
