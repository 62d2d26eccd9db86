find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(yaml-cpp REQUIRED)
set(yaml_target yaml-cpp)
if(TARGET yaml-cpp::yaml-cpp)
  set(yaml_target yaml-cpp::yaml-cpp)  # since 0.8
endif()

lockstep_messages(server_proto admin/admin)
lockstep_library(server
  SOURCES
    deploy_check.cc embedded_node.cc replay.cc serve.cc serve_force.cc serve_identity.cc serve_join.cc service_main.cc tls_files.cc
    admin/admin_guard.cc admin/backup_download.cc admin/client.cc admin/command_loop.cc admin/token_file.cc
    bootstrap/auto_bootstrap.cc bootstrap/force_check.cc bootstrap/peer_access.cc bootstrap/srv_discovery.cc bootstrap/srv_records.cc
    config/config_file.cc config/log_outputs.cc config/open_ports.cc config/plain_text.cc config/serve_flags.cc config/serve_plan.cc
    config/serve_settings.cc config/service_plan.cc config/telemetry_settings.cc
    directory/etcd_fence.cc directory/log_place.cc directory/node_directory.cc directory/restore_target.cc directory/self_signed.cc
    directory/forced_mark.cc directory/service_restore.cc process/build_id.cc process/cgroups.cc process/core_limit.cc
    admin/diagnostics.cc admin/key_files.cc backups/backup_flags.cc backups/directory_target.cc backups/locations.cc backups/located_archive.cc backups/archive_health.cc backups/s3_settings.cc
    memory/cache_governor.cc memory/memory_plan.cc memory/node_memory.cc
    process/long_turns.cc process/memory_limit.cc process/process_figures.cc process/serve_process.cc process/service_manager.cc directory/encryption_keys.cc
    backups/s3_access.cc config/dialing_tls.cc directory/scratch_directory.cc process/host_limits.cc process/process_health.cc process/loop_watch.cc
    restart/certificate_gate.cc restart/check_restart.cc restart/host_rehearsal.cc restart/running_rehearsal.cc restart/tls_trials.cc
    backups/target_check.cc process/client_refusals.cc standby/run_standby.cc standby/standby_member.cc standby/standby_page.cc standby/standby_port.cc
    process/program_file.cc restart/data_check.cc restart/live_files.cc restart/peer_rehearsal.cc restart/stored_data.cc
  HEADERS
    deploy_check.h replay.h serve.h serve_force.h serve_identity.h serve_join.h tls_files.h
    admin/admin_guard.h admin/backup_download.h admin/client.h admin/command_loop.h admin/token_file.h
    bootstrap/auto_bootstrap.h bootstrap/force_check.h bootstrap/peer_access.h bootstrap/srv_discovery.h bootstrap/srv_records.h
    config/config_file.h config/host_inputs.h config/log_outputs.h config/open_ports.h config/plain_text.h config/serve_flags.h config/serve_plan.h
    config/serve_settings.h config/service_plan.h config/telemetry_settings.h
    directory/etcd_fence.h directory/log_place.h directory/node_directory.h directory/restore_target.h directory/self_signed.h
    directory/forced_mark.h directory/service_restore.h process/build_id.h process/cgroups.h process/core_limit.h
    admin/diagnostics.h admin/key_files.h backups/backup_flags.h backups/directory_target.h backups/locations.h backups/located_archive.h backups/archive_health.h backups/offloaded.h backups/s3_settings.h
    memory/cache_governor.h memory/memory_plan.h memory/node_memory.h
    process/long_turns.h process/memory_limit.h process/process_figures.h process/serve_process.h process/service_manager.h directory/encryption_keys.h
    backups/s3_access.h config/dialing_tls.h directory/scratch_directory.h process/host_limits.h process/process_health.h process/loop_watch.h
    restart/certificate_gate.h restart/check_restart.h restart/host_rehearsal.h restart/rehearsal_loop.h restart/running_rehearsal.h restart/tls_trials.h
    backups/target_check.h process/client_refusals.h standby/run_standby.h standby/standby_member.h standby/standby_page.h standby/standby_port.h
    config/next_program.h process/program_file.h restart/data_check.h restart/live_files.h restart/peer_rehearsal.h restart/stored_data.h
  DEPS lockstep_access lockstep_calls lockstep_client lockstep_arguments lockstep_base lockstep_fiber lockstep_runtime lockstep_log lockstep_machine lockstep_replica lockstep_members lockstep_edge lockstep_store
    lockstep_net lockstep_disk lockstep_node lockstep_ciphers lockstep_encryption lockstep_recovery lockstep_backups lockstep_diagnostics lockstep_health lockstep_telemetry lockstep_server_proto
  LIBS absl::cleanup absl::status absl::statusor absl::strings absl::time Boost::json $<BUILD_INTERFACE:CLI11::CLI11> ${yaml_target})
target_compile_definitions(lockstep_server PRIVATE LOCKSTEP_VERSION="${PROJECT_VERSION}")

find_library(RESOLV resolv REQUIRED)
target_link_libraries(lockstep_server PUBLIC $<BUILD_INTERFACE:${RESOLV}> $<INSTALL_INTERFACE:resolv>)
