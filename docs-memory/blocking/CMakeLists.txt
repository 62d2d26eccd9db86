lockstep_library(docs_blocking
  SOURCES blocking_collection.cc blocking_store.cc library_statics.cc offline_read.cc older_rows.cc opening.cc rekey.cc row_cache.cc store_directory.cc sync_conflicts.cc
  HEADERS blocking_store.h library_statics.h offline_read.h older_rows.h opening.h row_cache.h store_directory.h sync_conflicts.h
  DEPS lockstep_base lockstep_machine lockstep_runtime lockstep_store lockstep_net lockstep_disk
       lockstep_docs_bson lockstep_docs_crypto lockstep_docs_query lockstep_docs_store lockstep_docs_share lockstep_docs_aggregate lockstep_docs_vector lockstep_docs_memory
  LIBS absl::cleanup absl::strings absl::flat_hash_map absl::status absl::statusor absl::time)
