lockstep_library(docs_lone_hub
  SOURCES lone_hub.cc turns.cc values.cc
  DEPS lockstep_docs_testing)
lockstep_library(docs_hub_runs
  SOURCES api_run.cc flood_run.cc hub_model.cc limit_run.cc merge_run.cc protocol_reads.cc protocol_run.cc protocol_writes.cc
          route_run.cc
  DEPS lockstep_docs_lone_hub)
lockstep_library(docs_alone_sim
  SOURCES correction_run.cc damaged_store.cc device.cc device_run.cc guest_run.cc lost_purge_run.cc merge_rule_run.cc
          refused_sync_run.cc runs.cc taken_id_run.cc
  DEPS lockstep_docs_hub_runs)
