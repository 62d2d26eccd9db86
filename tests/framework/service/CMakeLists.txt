include(${PROJECT_SOURCE_DIR}/cmake/lockstep-schema.cmake)
lockstep_schema(typed_test_schema notes.proto shape.capnp)
lockstep_test(typed_service_test
  SOURCES client_test.cc codec_test.cc effects_test.cc handlers_test.cc keyed_results_test.cc rpc_test.cc row_cache_test.cc
    call_keys_test.cc
    callers_test.cc connection_test.cc event_waits_test.cc limits_test.cc receivers_test.cc
    request_generator_test.cc slot_upgrade_test.cc stored_schema_test.cc type_changes_test.cc
  DEPS lockstep_service lockstep_client lockstep_sim_scenario lockstep_sim_interpose typed_test_schema MUTANTS)
lockstep_test(manifest_file_test SOURCES manifest_file_test.cc DEPS lockstep_service lockstep_top_proto typed_test_schema)
