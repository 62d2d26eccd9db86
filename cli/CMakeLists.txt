find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(yaml-cpp REQUIRED)

# Command lines, for the simulator as well.
lockstep_library(arguments
  SOURCES arguments.cc go_values.cc similar_words.cc
  HEADERS arguments.h go_values.h similar_words.h
  DEPS lockstep_base
  LIBS absl::status absl::statusor absl::strings CLI11::CLI11)

# The command as a library, so that tests can call its parts.
lockstep_library(cli
  SOURCES backup_command.cc backup_create.cc backup_download.cc backup_restore.cc node_directory.cc restore_target.cc
    audit_command.cc cert_command.cc check_command.cc child_process.cc client.cc client_settings.cc command.cc
    command_loop.cc completion.cc config_file.cc discovery.cc docs_command.cc docs_edit.cc docs_history.cc docs_hub.cc
    docs_import.cc docs_readers.cc docs_serve.cc docs_sync.cc docs_token.cc docs_writers.cc etcd_fence.cc etcd_flags.cc
    import_command.cc inspect_command.cc kv_command.cc kv_flags.cc kv_print.cc kv_requests.cc lease_copy.cc
    live_copy.cc log_outputs.cc log_place.cc member_command.cc open_ports.cc password.cc plain_text.cc printed_text.cc memory_limit.cc process_figures.cc self_signed.cc serve.cc
    serve_command.cc serve_flags.cc serve_identity.cc serve_join.cc serve_plan.cc sim_command.cc snapshot_command.cc
    snapshot_file.cc snapshot_restore.cc status_command.cc steady_client.cc table.cc text_source.cc tls_files.cc
    token_keys.cc txn_text.cc upgrade_command.cc version_command.cc write_batch.cc
    service_manager.cc docs_expiry.cc docs_queries.cc docs_mcp.cc docs_memory.cc
  HEADERS audit_command.h child_process.h client.h client_settings.h command.h command_loop.h completion.h
    config_file.h etcd_fence.h backup_command.h backup_download.h node_directory.h restore_target.h
    discovery.h docs_command.h docs_hub.h etcd_flags.h kv_flags.h kv_print.h kv_requests.h lease_copy.h live_copy.h
    log_outputs.h log_place.h
    open_ports.h password.h plain_text.h printed_text.h memory_limit.h process_figures.h self_signed.h serve.h serve_flags.h serve_identity.h serve_join.h
    serve_plan.h service_manager.h snapshot_file.h snapshot_restore.h steady_client.h table.h text_source.h tls_files.h token_keys.h
    write_batch.h docs_expiry.h docs_queries.h docs_memory.h
  DEPS lockstep_arguments lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_store lockstep_node
       lockstep_checkers lockstep_net lockstep_disk lockstep_kv lockstep_kv_backup lockstep_kv_gateway lockstep_kv_proto lockstep_docs_bson lockstep_docs_store lockstep_docs_sync
       lockstep_recovery lockstep_system lockstep_system_proto lockstep_docs_hub lockstep_docs_blocking lockstep_docs_command lockstep_docs_mcp
  LIBS absl::status absl::statusor absl::strings absl::time CLI11::CLI11 Boost::json yaml-cpp)

# What DNS servers answer (discovery.cc).
find_library(RESOLV resolv REQUIRED)
target_link_libraries(lockstep_cli PUBLIC ${RESOLV})

target_compile_definitions(lockstep_cli PRIVATE LOCKSTEP_VERSION="${PROJECT_VERSION}")

# All subcommands together.
lockstep_library(application
  SOURCES application.cc HEADERS application.h DEPS lockstep_cli lockstep_etcdctl lockstep_partition_commands LIBS CLI11::CLI11)

# Half of glibc's CPU time per call, and it gives memory back.
find_library(JEMALLOC jemalloc REQUIRED)
add_executable(lockstep main.cc allocator.cc)
target_link_libraries(lockstep PRIVATE lockstep_application lockstep_mutants_off)
if(NOT LOCKSTEP_SANITIZE)
  target_link_libraries(lockstep PRIVATE ${JEMALLOC})
  # One file that needs libc and libm alone, and less memory than with fifty shared libraries.
  target_link_options(lockstep PRIVATE -static-libstdc++ -static-libgcc)
  set_target_properties(lockstep PROPERTIES
    RULE_LAUNCH_LINK ${PROJECT_SOURCE_DIR}/cmake/link_archives.sh
    LINK_DEPENDS ${PROJECT_SOURCE_DIR}/cmake/link_archives.sh)
endif()
