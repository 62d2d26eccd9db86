lockstep_library(docs_embedding
  SOURCES bpe_tokenizer.cc model_files.cc static_model.cc
  HEADERS bpe_tokenizer.h model_files.h static_model.h
  DEPS lockstep_base lockstep_runtime lockstep_disk lockstep_store lockstep_docs_bson lockstep_docs_query lockstep_docs_crypto
  LIBS absl::status absl::statusor absl::strings absl::flat_hash_map)
