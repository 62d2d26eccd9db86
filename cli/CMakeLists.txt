find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(yaml-cpp REQUIRED)

# The command as a library, so that tests can call its parts.
lockstep_library(cli
  SOURCES
    audit_command.cc cert_command.cc check_command.cc child_process.cc client.cc client_settings.cc command.cc command_loop.cc
    completion.cc config_file.cc discovery.cc etcd_fence.cc etcd_flags.cc import_command.cc inspect_command.cc lease_copy.cc
    live_copy.cc log_outputs.cc log_place.cc member_command.cc memory_limit.cc node_directory.cc open_ports.cc password.cc
    plain_text.cc printed_text.cc process_figures.cc restore_target.cc self_signed.cc serve.cc serve_command.cc serve_flags.cc
    serve_identity.cc serve_join.cc serve_plan.cc service_manager.cc sim_command.cc status_command.cc steady_client.cc table.cc
    tls_files.cc token_keys.cc upgrade_command.cc version_command.cc write_batch.cc
    backup/backup_command.cc backup/backup_create.cc backup/backup_download.cc backup/backup_restore.cc backup/snapshot_command.cc
    backup/snapshot_file.cc backup/snapshot_restore.cc
    docs/docs_command.cc docs/docs_edit.cc docs/docs_expiry.cc docs/docs_history.cc docs/docs_hub.cc docs/docs_import.cc
    docs/docs_mcp.cc docs/docs_memory.cc docs/docs_queries.cc docs/docs_readers.cc docs/docs_serve.cc docs/docs_sync.cc
    docs/docs_token.cc docs/docs_writers.cc docs/text_source.cc
    kv/kv_command.cc kv/kv_flags.cc kv/kv_print.cc kv/kv_requests.cc kv/txn_text.cc
  HEADERS
    audit_command.h child_process.h client.h client_settings.h command.h command_loop.h completion.h config_file.h discovery.h
    etcd_fence.h etcd_flags.h lease_copy.h live_copy.h log_outputs.h log_place.h memory_limit.h node_directory.h open_ports.h
    password.h plain_text.h printed_text.h process_figures.h restore_target.h self_signed.h serve.h serve_flags.h serve_identity.h
    serve_join.h serve_plan.h service_manager.h steady_client.h table.h tls_files.h token_keys.h write_batch.h
    backup/backup_command.h backup/backup_download.h backup/snapshot_file.h backup/snapshot_restore.h
    docs/docs_command.h docs/docs_expiry.h docs/docs_hub.h docs/docs_memory.h docs/docs_queries.h docs/text_source.h
    kv/kv_flags.h kv/kv_print.h kv/kv_requests.h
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
