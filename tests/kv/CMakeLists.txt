lockstep_test(kv_test
  SOURCES compaction_schedule_test.cc kv_settings_test.cc api/audit_log_test.cc api/auth_service_test.cc api/cluster_service_test.cc
    api/gate_test.cc api/kv_service_test.cc api/lease_service_test.cc api/local_watch_test.cc api/lock_service_test.cc
    api/maintenance_service_test.cc api/quota_test.cc api/range_stream_test.cc api/space_test.cc
    api/user_quota_test.cc api/user_rates_test.cc api/watch_rights_test.cc api/watch_service_test.cc api/watcher_index_test.cc state/alarms_test.cc state/auth_rights_test.cc
    state/auth_test.cc state/change_query_test.cc state/command_test.cc state/compaction_test.cc
    state/key_codec_test.cc state/key_counts_test.cc state/key_sizes_test.cc state/kv_machine_test.cc state/lease_clock_test.cc
    state/lessor_test.cc state/range_writer_test.cc state/recent_keys_test.cc state/request_checks_test.cc state/tick_pace_test.cc
    state/hash_checks_test.cc state/revision_times_test.cc state/user_space_test.cc state/response_meter_test.cc api/large_revision_test.cc
  MUTANTS DEPS lockstep_kv LABELS kv)
lockstep_test(kv_state_test
  SOURCES state/auth_book_test.cc state/auth_checks_test.cc state/damaged_store_test.cc state/decoding_test.cc
    state/failing_read_test.cc state/kv_counts_test.cc state/leader_duty_test.cc state/malformed_request_test.cc
    state/put_growth_test.cc state/recent_changes_test.cc state/reload_test.cc state/renewal_prediction_test.cc state/request_cost_test.cc
    state/value_layout_test.cc
  DEPS lockstep_kv_state LABELS kv)
lockstep_test(kv_backup_test SOURCES backup/etcd_export_test.cc backup/etcd_import_test.cc bbolt/bbolt_test.cc MUTANTS
  DEPS lockstep_kv lockstep_store LABELS kv)
target_compile_definitions(kv_backup_test PRIVATE LOCKSTEP_KV_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
lockstep_test(kv_gateway_test
  SOURCES gateway/gateway_test.cc gateway/http_access_test.cc gateway/json_values_test.cc gateway/message_json_test.cc
  DEPS lockstep_kv_gateway lockstep_kv_proto LABELS kv)
lockstep_test(kv_differential_test SOURCES state/differential_test.cc MUTANTS
  DEPS lockstep_kv lockstep_kv_testing LABELS kv)
lockstep_test(kv_store_differential_test
  SOURCES state/store_differential_test.cc ../framework/store/store_testing.cc
  DEPS lockstep_kv lockstep_kv_testing lockstep_store LABELS kv)
lockstep_test(kv_node_test
  SOURCES auto_compaction_test.cc corruption_check_test.cc etcd_metrics_test.cc lease_hours_test.cc MUTANTS
  DEPS lockstep_kv lockstep_sim_cluster lockstep_store lockstep_edge lockstep_sim_interpose LABELS kv)

# Needs a fresh etcd, so it is no test of ctest's.
add_executable(kv_etcd_differential etcd_answers.cc etcd_differential_main.cc)
target_link_libraries(kv_etcd_differential PRIVATE
  lockstep_flags lockstep_arguments lockstep_edge lockstep_kv lockstep_kv_testing lockstep_mutants_off lockstep_net)
