lockstep_library(kv_state
  SOURCES alarms.cc auth_actor.cc auth_book.cc auth_checks.cc auth_requests.cc auth_rights.cc auth_rows.cc
  change_query.cc changes.cc command.cc compaction.cc etcd_row.cc hash_kv.cc head.cc invariants.cc key_codec.cc
    key_counts.cc key_sizes.cc keyspace.cc kv_counts.cc kv_machine.cc lease_rows.cc leases.cc lessor.cc put_growth.cc
    range.cc proto_fields.cc range_writer.cc response_meter.cc stored_bytes.cc write_response.cc
    recent_changes.cc recent_keys.cc record.cc request_checks.cc txn.cc user_space.cc write.cc hash_checks.cc
  HEADERS alarms.h auth_actor.h auth_book.h auth_checks.h auth_refusals.h auth_requests.h auth_rights.h auth_rows.h
    change_query.h changes.h command.h compaction.h etcd_row.h hash_checks.h hash_kv.h head.h invariants.h key_codec.h
    key_counts.h key_sizes.h keyspace.h kv_counts.h kv_machine.h lease_clock.h lease_rows.h leases.h lessor.h marks.h mutants.h
    put_growth.h range.h proto_fields.h range_writer.h recent_changes.h recent_keys.h record.h request_checks.h revision.h revision_gap.h tick_pace.h txn.h
    user_space.h verdict.h write.h response_meter.h scan_pacer.h stored_bytes.h write_response.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_kv_proto
  LIBS absl::status absl::statusor absl::strings absl::btree absl::function_ref)
