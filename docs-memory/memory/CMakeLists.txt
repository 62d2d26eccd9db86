lockstep_library(docs_memory
  SOURCES browse.cc conflicts.cc fraction.cc indexes.cc memory.cc memory_view.cc memory_writer.cc meta_documents.cc recall.cc relations.cc
          results.cc score.cc tiers.cc wording.cc
          index_cache.cc lookalikes.cc periods.cc question.cc ranking.cc scope_index.cc shortlist.cc statement.cc
          asked_time.cc calendar.cc caller_filter.cc dates.cc explanation.cc
          centred_query.cc fusion.cc inflections.cc links.cc timeline.cc unread_fields.cc
          collection_index.cc index_reader.cc index_saver.cc saved_indexes.cc segment.cc segment_builder.cc segment_cache.cc segment_format.cc
          index_compaction.cc segment_writer.cc
  HEADERS browse.h conflicts.h fraction.h indexes.h memory.h memory_view.h memory_writer.h meta_documents.h mutants.h recall.h relations.h
          results.h score.h tiers.h wording.h
          index_cache.h lookalikes.h periods.h probe_map.h question.h ranking.h scope_index.h shortlist.h statement.h
          asked_time.h calendar.h caller_filter.h dates.h explanation.h
          centred_query.h fusion.h inflections.h links.h recall_as_of.h timeline.h unread_fields.h
          collection_index.h index_reader.h index_saver.h saved_indexes.h segment.h segment_builder.h segment_cache.h segment_format.h slot_map.h
          segment_writer.h
  DEPS lockstep_base lockstep_ciphers lockstep_fiber lockstep_machine lockstep_docs_bson lockstep_docs_query lockstep_docs_index lockstep_docs_store
  LIBS absl::cleanup absl::status absl::statusor absl::function_ref absl::strings absl::btree absl::flat_hash_map absl::time)
