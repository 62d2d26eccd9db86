set(openapi ${PROJECT_BINARY_DIR}/generated/docs-memory/hub/openapi.cc)
add_custom_command(
  OUTPUT ${openapi}
  COMMAND ${CMAKE_COMMAND} -DINPUT=${CMAKE_CURRENT_SOURCE_DIR}/openapi.json -DOUTPUT=${openapi} -DHEADER=docs-memory/hub/openapi.h
    -DNAMESPACE=lockstep::docs -DFUNCTION=HubOpenApi -P ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
  DEPENDS openapi.json ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
  COMMENT "docs-memory/hub: openapi.json")
set_source_files_properties(${openapi} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

lockstep_library(docs_hub
  SOURCES hub_audit.cc hub_change.cc hub_events.cc hub_keys.cc hub_machine.cc hub_node.cc page_budget.cc hub_push.cc hub_read.cc hub_request.cc hub_retention.cc hub_schema.cc hub_service.cc token.cc token_filters.cc
          api_service.cc api_aggregate.cc api_context.cc api_find.cc api_plan.cc api_request.cc api_scan.cc hub_catalog.cc hub_commit.cc hub_commit_format.cc field_merge.cc hub_merge.cc field_stamps.cc field_stamps_format.cc
          hub_gate.cc hub_usage.cc hub_receipt.cc hub_lineage.cc revision_clock.cc suspended_tokens.cc
          app_tokens.cc document_purge.cc hub_epoch.cc space_trimmer.cc tombstone_marks.cc file_purger.cc token_list.cc user_erasure.cc user_service.cc user_sweep.cc waiting_pulls.cc repeated_erasures.cc ${openapi}
  HEADERS hub_audit.h hub_change.h hub_keys.h hub_machine.h hub_node.h page_budget.h hub_push.h hub_read.h hub_request.h hub_retention.h hub_schema.h hub_service.h mutants.h token.h token_filters.h field_merge.h hub_merge.h field_stamps.h
          api_context.h api_queries.h api_request.h api_scan.h hub_catalog.h hub_commit.h hub_epoch.h hub_gate.h hub_usage.h hub_lineage.h hub_receipt.h openapi.h revision_clock.h suspended_tokens.h write_lanes.h
          app_tokens.h document_purge.h space_trimmer.h tombstone_marks.h file_purger.h recent_changes.h token_list.h unkept_results.h user_erasure.h user_sweep.h waiting_pulls.h repeated_erasures.h
  DEPS lockstep_access lockstep_base lockstep_fiber lockstep_machine lockstep_members lockstep_runtime lockstep_edge lockstep_metrics
       lockstep_docs_bson lockstep_docs_query lockstep_docs_update lockstep_docs_aggregate lockstep_docs_store lockstep_docs_sync
  # lockstep_node implements lockstep/module.h.
  LIBS lockstep_node absl::algorithm_container absl::cleanup absl::status absl::statusor absl::strings absl::time)
