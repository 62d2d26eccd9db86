# Apart, so that the tests of the store do not build sync, the hub and the universes: they are built with sanitizers, too.
lockstep_library(docs_simulated_rows
  SOURCES simulated_rows.cc
  HEADERS simulated_rows.h
  DEPS lockstep_base lockstep_machine lockstep_runtime lockstep_sim lockstep_sim_cluster lockstep_docs_store
  LIBS absl::status absl::statusor)

lockstep_library(docs_recall_models
  SOURCES recall_score_model.cc recall_wording_models.cc
  HEADERS recall_models.h
  DEPS lockstep_base lockstep_docs_bson lockstep_docs_store lockstep_docs_memory
  LIBS absl::status absl::statusor absl::strings absl::time)

lockstep_library(docs_testing
  SOURCES edge_disks.cc event_listener.cc hub_operator.cc hub_watch.cc model.cc sealed_disk.cc sync_edge.cc sync_oracle.cc sync_universe.cc universe.cc
          share_process.cc share_universe.cc share_workload.cc hub_writer.cc sync_indexer.cc
          transaction_universe.cc vector_universe.cc workload_universe.cc memory_agent.cc memory_universe.cc
          memory_index_oracle.cc memory_index_universe.cc
          names_universe.cc devices_universe.cc fleet.cc users_universe.cc clock_jump_universe.cc repeated_requests.cc restored_hubs.cc
          hub_clocks_universe.cc merge_universe.cc refusal_causes.cc
  DEPS lockstep_access lockstep_base lockstep_machine lockstep_runtime lockstep_edge lockstep_sim lockstep_sim_cluster lockstep_sim_scenario
       lockstep_log lockstep_members lockstep_sim_report lockstep_node lockstep_recovery lockstep_replica lockstep_store lockstep_docs_bson lockstep_docs_crypto lockstep_docs_query lockstep_docs_update lockstep_docs_vector
       lockstep_docs_store lockstep_docs_sync lockstep_docs_share lockstep_docs_hub lockstep_docs_memory lockstep_fiber lockstep_docs_simulated_rows
       lockstep_docs_recall_models
  LIBS absl::status absl::statusor absl::strings)

add_subdirectory(alone)
add_subdirectory(reference)
add_subdirectory(language)
add_subdirectory(queries)
add_subdirectory(commands)
add_subdirectory(parts)
