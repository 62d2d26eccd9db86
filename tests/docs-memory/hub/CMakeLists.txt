lockstep_test(docs_hub_test
  SOURCES as_of_test.cc merge_test.cc quota_test.cc erase_test.cc hub_machine_test.cc hub_service_test.cc retention_test.cc api_test.cc row_format_test.cc
  DEPS lockstep_docs_hub lockstep_store
  MUTANTS)
