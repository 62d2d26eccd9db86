find_package(Boost 1.81 REQUIRED COMPONENTS json)

lockstep_library(checkers
  SOURCES bank.cc check_file.cc collections.cc convergence.cc counters.cc depth_first.cc documents/document_check.cc documents/document_history.cc durability_ledger.cc entry_hash.cc file_models.cc formats/edn.cc formats/history_events.cc formats/independent.cc formats/jepsen_text.cc formats/recorded_history.cc formats/saved_text.cc history.cc json_bytes.cc kv_history.cc kv_replay.cc kv_text.cc
          linearizability.cc models/collections.cc models/counter.cc models/membership.cc models/multi_register.cc models/register.cc models/string_store.cc monitors/lease_monitor.cc monitors/revision_monitor.cc monitors/session_monitor.cc
          monitors/watch_monitor.cc passages.cc queues.cc raft_safety.cc revision_certificate.cc revision_fast_path.cc register_zones.cc report/history_page.cc search.cc stamp_certificate.cc string_versions.cc
          version_chains.cc
          transactions/cycles.cc transactions/dependency_graph.cc transactions/list_append.cc
          transactions/rw_register.cc transactions/transactions.cc transactions/txn_history.cc transactions/write_index.cc
  HEADERS delivery_keys.h bank.h check_file.h collections.h convergence.h documents/document_check.h documents/document_history.h durability_ledger.h entry_hash.h file_models.h formats/edn.h formats/history_events.h formats/independent.h formats/jepsen_text.h formats/recorded_history.h formats/saved_text.h history.h json_bytes.h kv_history.h kv_replay.h kv_text.h
          linearizability.h minimize.h models/collections.h models/counter.h models/membership.h models/multi_register.h models/names.h models/register.h models/string_store.h monitors/lease_monitor.h monitors/linearizability_monitor.h monitors/revision_monitor.h
          monitors/session_monitor.h monitors/watch_monitor.h passages.h raft_safety.h raft_view.h refutation.h revision_certificate.h revision_fast_path.h register_zones.h report/history_page.h search.h sequential_model.h stamp_certificate.h string_versions.h
          transactions/cycles.h transactions/dependency_graph.h transactions/list_append.h
          transactions/rw_register.h transactions/transactions.h transactions/txn_history.h transactions/write_index.h version_chains.h violation.h
  DEPS lockstep_base lockstep_raft
  LIBS absl::btree absl::span absl::status absl::statusor absl::strings Boost::json)
