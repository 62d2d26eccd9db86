find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_library(CRYPT_LIBRARY crypt REQUIRED)

lockstep_library(kv_api
  SOURCES audit_chain.cc audit_log.cc auth_service.cc bcrypt.cc caller.cc cluster_service.cc election_service.cc
    errors.cc gate.cc identities.cc json_tokens.cc key_line.cc kv_service.cc leader_absence.cc lease_renewals.cc
    lease_service.cc level_watchers.cc local_watch.cc method_policy.cc request_size.cc
    lock_service.cc maintenance_service.cc members.cc passwords.cc quota.cc raised_alarms.cc range_stream.cc
    services.cc snapshot_messages.cc space.cc tokens.cc user_quota.cc user_rates.cc watch_batch.cc watch_catch_up.cc watch_hub.cc
    watch_admission.cc watch_allowance.cc large_revision.cc quota_usage.cc
    watch_progress.cc watch_requests.cc watch_service.cc watch_source.cc watch_stream.cc watcher_index.cc
  HEADERS audit_chain.h audit_log.h auth_service.h bcrypt.h caller.h cluster_service.h election_service.h errors.h
    gate.h identities.h json_tokens.h key_line.h kv_service.h leader_absence.h lease_renewals.h lease_service.h
    level_watchers.h local_watch.h method_policy.h request_size.h
    lock_service.h maintenance_service.h members.h mutants.h options.h passwords.h quota.h raised_alarms.h
    range_stream.h services.h snapshot_messages.h space.h tokens.h user_quota.h user_rates.h watch_batch.h watch_catch_up.h
    watch_hub.h watch_admission.h watch_allowance.h
    watch_progress.h watch_requests.h watch_service.h watch_source.h watch_stream.h watch_work.h watcher.h
    watcher_index.h large_revision.h quota_usage.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_members lockstep_replica lockstep_node
    lockstep_kv_state lockstep_kv_proto lockstep_wire lockstep_kv_backup lockstep_kv_gateway
  LIBS absl::status absl::statusor absl::strings absl::cleanup absl::function_ref ${CRYPT_LIBRARY} absl::btree
    absl::inlined_vector absl::node_hash_map absl::span absl::time Boost::json)
