find_path(HNSWLIB_INCLUDE hnswlib/hnswlib.h REQUIRED)

lockstep_library(docs_vector
  SOURCES changed_id.cc flat_cache.cc flat_table.cc vector_platform.cc
    document_graph.cc graph_files.cc hnsw_graph.cc index_keeper.cc vector_index.cc vector_indexes.cc vector_space.cc
  HEADERS changed_id.h flat_cache.h flat_table.h
    document_graph.h graph_files.h hnsw_graph.h index_keeper.h mutants.h number_reader.h vector_index.h vector_indexes.h
    vector_space.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_disk lockstep_docs_bson lockstep_docs_query lockstep_docs_store
  LIBS absl::function_ref absl::status absl::statusor absl::strings)
target_include_directories(lockstep_docs_vector SYSTEM PRIVATE ${HNSWLIB_INCLUDE})
