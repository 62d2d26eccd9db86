find_package(rapidcheck REQUIRED)

# Recorded histories of other systems; the tests that need them say so and skip when they are absent.
set(LOCKSTEP_TEST_DATA ${PROJECT_SOURCE_DIR}/../shared/data CACHE PATH "Recorded histories for tests")

lockstep_test(checkers_test
  SOURCES check_file_test.cc collections_test.cc convergence_test.cc delivery_keys_test.cc documents/document_check_test.cc durability_ledger_test.cc formats/edn_test.cc formats/recorded_history_test.cc
    history_test.cc kv_history_test.cc linearizability_test.cc monitors/monitors_test.cc monitors/online_test.cc raft_safety_test.cc recorded_forms_test.cc recorded_histories_test.cc register_zones_test.cc report/history_page_test.cc search_test.cc stamp_certificate_test.cc string_versions_test.cc
    revision_certificate_test.cc revision_fast_path_test.cc transactions/list_append_test.cc transactions/rw_register_test.cc
  DEPS lockstep_checkers
  LIBS rapidcheck rapidcheck_gtest)
target_compile_definitions(checkers_test PRIVATE LOCKSTEP_TEST_DATA="${LOCKSTEP_TEST_DATA}")

lockstep_test(checkers_raft_test MUTANTS
  SOURCES raft_cluster_oracles_test.cc
  DEPS lockstep_checkers lockstep_raft_test_support)
