find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_library(CRYPT_LIBRARY crypt REQUIRED)

lockstep_library(kv_api
  SOURCES
    caller.cc capped_writes.cc cluster_service.cc errors.cc gate.cc kv_service.cc leader_absence.cc maintenance_service.cc members.cc
    large_reads.cc made_revision.cc method_policy.cc range_stream.cc request_size.cc services.cc snapshot_messages.cc top_viewer.cc
    auth/auth_service.cc auth/bcrypt.cc auth/identities.cc auth/json_tokens.cc
    auth/passwords.cc auth/tokens.cc
    lease/lease_renewals.cc lease/lease_service.cc
    lock/election_service.cc lock/key_line.cc lock/lock_service.cc
    quota/quota.cc quota/quota_usage.cc quota/raised_alarms.cc quota/space.cc quota/user_quota.cc
    threads/thread_reads.cc threads/thread_services.cc threads/view_permissions.cc
    watch/large_revision.cc watch/level_watchers.cc watch/local_watch.cc watch/watch_admission.cc watch/watch_allowance.cc
    watch/watch_batch.cc watch/watch_catch_up.cc watch/watch_hub.cc watch/watch_progress.cc watch/watch_requests.cc
    watch/watch_service.cc watch/watch_source.cc watch/watch_stream.cc watch/watcher_index.cc
  HEADERS
    caller.h capped_writes.h cluster_service.h errors.h gate.h kv_service.h leader_absence.h maintenance_service.h members.h method_policy.h
    large_reads.h made_revision.h mutants.h options.h range_stream.h request_size.h services.h snapshot_messages.h top_viewer.h
    auth/auth_service.h auth/bcrypt.h auth/identities.h auth/json_tokens.h auth/passwords.h
    auth/tokens.h
    lease/lease_renewals.h lease/lease_service.h
    lock/election_service.h lock/key_line.h lock/lock_service.h
    quota/quota.h quota/quota_usage.h quota/raised_alarms.h quota/space.h quota/user_quota.h
    threads/thread_reads.h threads/thread_services.h threads/view_permissions.h
    watch/large_revision.h watch/level_watchers.h watch/local_watch.h watch/watch_admission.h watch/watch_allowance.h
    watch/watch_batch.h watch/watch_catch_up.h watch/watch_hub.h watch/watch_progress.h watch/watch_requests.h
    watch/watch_service.h watch/watch_source.h watch/watch_stream.h watch/watch_work.h watch/watcher.h watch/watcher_index.h
  DEPS lockstep_telemetry lockstep_access lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_members lockstep_replica lockstep_node
    lockstep_kv_state lockstep_kv_proto lockstep_wire lockstep_kv_backup lockstep_gateway lockstep_kv_gateway
  LIBS absl::status absl::statusor absl::strings absl::cleanup absl::function_ref ${CRYPT_LIBRARY} absl::btree
    absl::inlined_vector absl::node_hash_map absl::span absl::time Boost::json)
