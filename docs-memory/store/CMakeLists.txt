lockstep_library(docs_store
  SOURCES applier.cc audit.cc catalog.cc catalog_writer.cc collection.cc document_writer.cc executor.cc expiry_sweeper.cc group_commit.cc heads.cc index_builder.cc meta_fields.cc metrics.cc lost_log.cc offline.cc pick.cc policy.cc portable.cc published_state.cc reader.cc reader_past.cc record.cc rekey.cc retention.cc reusing.cc revision.cc
    store.cc store_log.cc store_rows.cc sync_applier.cc sync_reader.cc sync_state.cc sync_writer.cc text_migration.cc text_rows.cc unit_of_work.cc violations.cc walk.cc write_checks.cc
          receipts.cc computed_projection.cc
    aggregation.cc vector_search.cc document_past.cc bookkeeping.cc store_time.cc scope_change.cc read_only_store.cc
    erasure.cc field_digest.cc merge_request.cc withheld_purge.cc
  HEADERS receipts.h computed_projection.h applier.h audit.h catalog.h catalog_writer.h collection.h document_writer.h executor.h expiry_field.h expiry_sweeper.h flushing.h group_commit.h heads.h index_builder.h meta_fields.h metrics.h mutants.h offline.h options.h pick.h policy.h portable.h published_state.h reader.h record.h rekey.h retention.h reusing.h revision.h
    store.h store_log.h store_rows.h sync_reader.h sync_state.h sync_writer.h synced_purge.h text_migration.h text_rows.h unit_of_work.h violations.h walk.h write_checks.h
    aggregation.h vector_search.h document_past.h bookkeeping.h store_time.h scope_change.h read_only_store.h
    derived_rows.h erasure.h field_digest.h merge_request.h withheld_purge.h
  DEPS lockstep_base lockstep_fiber lockstep_machine lockstep_runtime lockstep_log lockstep_metrics
       lockstep_docs_bson lockstep_docs_query lockstep_docs_update lockstep_docs_index lockstep_docs_crypto lockstep_docs_aggregate
  LIBS absl::function_ref absl::status absl::statusor absl::strings)
