find_package(CLI11 REQUIRED)
find_package(yaml-cpp REQUIRED)
set(yaml_target yaml-cpp)
if(TARGET yaml-cpp::yaml-cpp)
  set(yaml_target yaml-cpp::yaml-cpp)  # since 0.8
endif()

lockstep_messages(server_proto admin/admin)
lockstep_library(server
  SOURCES
    embedded_node.cc serve.cc serve_identity.cc serve_join.cc service_main.cc tls_files.cc
    admin/admin_guard.cc admin/backup_download.cc admin/client.cc admin/command_loop.cc admin/token_file.cc
    config/config_file.cc config/log_outputs.cc config/open_ports.cc config/plain_text.cc config/serve_flags.cc config/serve_plan.cc
    config/service_plan.cc
    directory/etcd_fence.cc directory/log_place.cc directory/node_directory.cc directory/restore_target.cc directory/self_signed.cc
    directory/service_restore.cc
    process/memory_limit.cc process/process_figures.cc process/serve_process.cc process/service_manager.cc
  HEADERS
    serve.h serve_identity.h serve_join.h tls_files.h
    admin/admin_guard.h admin/backup_download.h admin/client.h admin/command_loop.h admin/token_file.h
    config/config_file.h config/log_outputs.h config/open_ports.h config/plain_text.h config/serve_flags.h config/serve_plan.h
    config/service_plan.h
    directory/etcd_fence.h directory/log_place.h directory/node_directory.h directory/restore_target.h directory/self_signed.h
    directory/service_restore.h
    process/memory_limit.h process/process_figures.h process/serve_process.h process/service_manager.h
  DEPS lockstep_arguments lockstep_base lockstep_fiber lockstep_runtime lockstep_log lockstep_members lockstep_edge lockstep_store
    lockstep_net lockstep_disk lockstep_node lockstep_recovery lockstep_server_proto
  LIBS absl::cleanup absl::status absl::statusor absl::strings absl::time $<BUILD_INTERFACE:CLI11::CLI11> ${yaml_target})
target_compile_definitions(lockstep_server PRIVATE LOCKSTEP_VERSION="${PROJECT_VERSION}")
