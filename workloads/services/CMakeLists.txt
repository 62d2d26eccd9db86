find_package(Boost 1.81 REQUIRED COMPONENTS json)
include(${PROJECT_SOURCE_DIR}/cmake/lockstep-schema.cmake)
lockstep_schema(simulated_samples_schema samples.proto tree.capnp)
# A target of its own, because two outputs of protoc cannot be compiled together.
lockstep_schema(simulated_defaults_schema defaults.proto)
lockstep_library(service_formats_sim
  SOURCES codec_steps.cc json_steps.cc
  DEPS lockstep_calls lockstep_gateway lockstep_service lockstep_sim simulated_defaults_schema simulated_samples_schema
  LIBS Boost::json)
lockstep_library(service_parts_sim
  SOURCES call_key_steps.cc gateway_steps.cc quiet_stream_steps.cc test_kit_steps.cc wait_steps.cc
  DEPS lockstep_gateway lockstep_service lockstep_sim_scenario simulated_samples_schema)
lockstep_library(service_model_sim
  SOURCES group_model.cc plan.cc planned_service.cc tables_model.cc
  DEPS lockstep_service lockstep_sim)
lockstep_library(service_steps_sim
  SOURCES lone_machine.cc machine_steps.cc mistake_steps.cc schema_steps.cc slot_steps.cc state_check.cc
    changing_service.cc manifest_steps.cc restore_steps.cc archive.cc deploy_steps.cc
  DEPS lockstep_recovery lockstep_replication_models lockstep_service_formats_sim lockstep_service_model_sim lockstep_service_parts_sim lockstep_sim_cluster lockstep_store)
lockstep_library(service_machine_sim
  SOURCES damage_steps.cc input_steps.cc pair_steps.cc runs.cc sketch.cc
  DEPS lockstep_service_steps_sim simulated_samples_schema)
lockstep_library(service_clusters_sim
  SOURCES api_backups.cc api_calls.cc api_cluster.cc api_operator.cc api_outages.cc bank_run.cc crash_run.cc crashing_bank.cc duties_run.cc notebook.cc plain_run.cc redeploys_run.cc transports.cc
    ticket_office.cc upgrade_run.cc restarts_run.cc repairs_run.cc workshop.cc
  DEPS lockstep_client lockstep_diagnostics lockstep_restore_attempt lockstep_service lockstep_service_steps_sim lockstep_sim_scenario lockstep_store simulated_samples_schema
  LIBS Boost::json)
lockstep_library(service_api_sim
  SOURCES api_run.cc deliveries_run.cc local_group_check.cc till_cluster.cc tills.cc till_endings.cc troubles_run.cc
  DEPS lockstep_service_clusters_sim lockstep_service_machine_sim)
