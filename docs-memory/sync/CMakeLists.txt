lockstep_library(docs_sync
  SOURCES fields.cc json.cc protocol.cc sync_metrics.cc syncer.cc syncer_anew.cc syncer_ending.cc catalog_sync.cc definitions.cc lists.cc syncer_catalog.cc hub_client.cc
          lost_versions.cc syncer_refill.cc withdrawn_changes.cc syncer_access.cc outside_filter.cc omitted_documents.cc erased_store.cc
  HEADERS fields.h hub_client.h marks.h mutants.h protocol.h sync_metrics.h syncer.h catalog_sync.h definitions.h lists.h lost_versions.h
    progress_check.h tunables.h withdrawn_changes.h outside_filter.h omitted_documents.h erased_store.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_metrics lockstep_docs_bson lockstep_docs_query lockstep_docs_index lockstep_docs_store
  LIBS absl::cleanup absl::function_ref absl::status absl::statusor absl::strings)
