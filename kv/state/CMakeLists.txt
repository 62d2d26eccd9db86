lockstep_library(kv_state
  SOURCES
    alarms.cc command.cc hash_checks.cc invariants.cc kv_counts.cc kv_machine.cc request_checks.cc response_meter.cc
    paced_response.cc write_response.cc
    auth/auth_actor.cc auth/auth_book.cc auth/auth_checks.cc auth/auth_requests.cc auth/auth_rights.cc auth/auth_rows.cc
    auth/user_space.cc
    lease/lease_rows.cc lease/leases.cc lease/lessor.cc lease/renewal_prediction.cc
    mvcc/changes.cc mvcc/compaction.cc mvcc/etcd_row.cc mvcc/hash_kv.cc mvcc/head.cc mvcc/revision_gap.cc mvcc/key_codec.cc mvcc/key_counts.cc
    mvcc/key_sizes.cc mvcc/keyspace.cc mvcc/proto_fields.cc mvcc/put_growth.cc mvcc/range.cc mvcc/range_writer.cc
    mvcc/recent_keys.cc mvcc/record.cc mvcc/stored_bytes.cc mvcc/txn.cc mvcc/write.cc
    mvcc/planned_range.cc mvcc/planned_response.cc mvcc/response_bound.cc mvcc/value_layout.cc mvcc/value_reader.cc
    mvcc/changed_keys.cc mvcc/revision_times.cc
    standby/etcd_copy.cc standby/standby_phases.cc standby/standby_row.cc
    watch/change_query.cc watch/recent_changes.cc
  HEADERS
    alarms.h command.h hash_checks.h invariants.h kv_counts.h kv_machine.h marks.h mutants.h request_checks.h response_meter.h
    capped_query.h capped_write.h paced_response.h tunables.h verdict.h write_response.h
    auth/auth_actor.h auth/auth_book.h auth/auth_checks.h auth/auth_refusals.h auth/auth_requests.h auth/auth_rights.h
    auth/auth_rows.h auth/user_space.h
    lease/lease_clock.h lease/lease_grace.h lease/lease_rows.h lease/leases.h lease/lessor.h lease/renewal_prediction.h lease/tick_pace.h
    mvcc/changes.h mvcc/compaction.h mvcc/etcd_row.h mvcc/hash_kv.h mvcc/head.h mvcc/key_codec.h mvcc/key_counts.h
    mvcc/key_sizes.h mvcc/keyspace.h mvcc/proto_fields.h mvcc/put_growth.h mvcc/range.h mvcc/range_writer.h mvcc/recent_keys.h
    mvcc/record.h mvcc/revision.h mvcc/revision_gap.h mvcc/scan_pacer.h mvcc/sweep_pace.h mvcc/stored_bytes.h mvcc/txn.h mvcc/write.h
    mvcc/planned_range.h mvcc/planned_response.h mvcc/response_bound.h mvcc/value_layout.h mvcc/value_reader.h
    mvcc/changed_keys.h mvcc/revision_times.h
    standby/etcd_copy.h standby/standby_phases.h standby/standby_row.h
    watch/change_query.h watch/recent_changes.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_kv_proto
  LIBS absl::status absl::statusor absl::strings absl::btree absl::function_ref)
