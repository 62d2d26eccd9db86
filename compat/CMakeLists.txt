# Each function stays in the library that released it, because released programs link only that.
target_sources(lockstep_docs_memory PRIVATE memory_scores.cc)
target_sources(lockstep_docs_query PRIVATE english_stem.cc)
target_sources(lockstep_docs_store PRIVATE metrics_text.cc)
target_sources(lockstep_node PRIVATE seed_group.cc)
