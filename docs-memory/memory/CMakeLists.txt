lockstep_library(docs_memory
  SOURCES browse.cc fraction.cc indexes.cc memory.cc memory_view.cc memory_writer.cc meta_documents.cc recall.cc relations.cc
          results.cc score.cc tiers.cc wording.cc
  HEADERS browse.h fraction.h indexes.h memory.h memory_view.h memory_writer.h meta_documents.h mutants.h recall.h relations.h
          results.h score.h tiers.h wording.h
  DEPS lockstep_base lockstep_docs_bson lockstep_docs_query lockstep_docs_store
  LIBS absl::status absl::statusor absl::function_ref absl::strings)
