find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)

lockstep_library(serve_command
  SOURCES command.cc printed_text.cc version_text.cc serve/serve_alone.cc
    serve/etcd_flags.cc serve/etcd_serve_flags.cc serve/serve_command.cc serve/token_keys.cc
  HEADERS command.h printed_text.h serve/serve_alone.h serve/etcd_flags.h serve/etcd_serve_flags.h serve/token_keys.h
  DEPS lockstep_arguments lockstep_client lockstep_disk lockstep_kv lockstep_kv_standby lockstep_server lockstep_system
  LIBS CLI11::CLI11)

# The command as a library, so that tests can call its parts.
lockstep_library(cli
  SOURCES
    audit_command.cc cert_command.cc check_command.cc child_process.cc client_command.cc client_settings.cc completion.cc
    discovery.cc import_command.cc inspect_command.cc password.cc sim_command.cc
    member_check.cc progress_bar.cc table.cc upgrade_command.cc version_command.cc
    backup/backup_command.cc backup/backup_create.cc backup/backup_restore.cc backup/backup_archive.cc backup/clear_backup.cc backup/snapshot_command.cc backup/snapshot_file.cc
    backup/snapshot_restore.cc
    docs/docs_command.cc docs/docs_edit.cc docs/docs_erase_user.cc docs/docs_expiry.cc docs/docs_history.cc docs/docs_hub.cc docs/docs_hub_request.cc docs/docs_import.cc
    docs/docs_mcp.cc docs/docs_memory.cc docs/docs_queries.cc docs/docs_readers.cc docs/docs_serve.cc docs/docs_sync.cc
    docs/docs_token.cc docs/docs_writers.cc docs/export_output.cc docs/text_source.cc
    keyspace.cc kv/kv_flags.cc kv/kv_requests.cc kv/txn_text.cc
  HEADERS
    audit_command.h child_process.h client_command.h client_settings.h completion.h discovery.h password.h
    keyspace.h member_check.h progress_bar.h table.h
    backup/backup_command.h backup/clear_backup.h backup/snapshot_file.h backup/snapshot_restore.h
    docs/docs_command.h docs/docs_expiry.h docs/docs_hub.h docs/docs_memory.h docs/docs_queries.h docs/export_output.h docs/text_source.h
    kv/kv_flags.h kv/kv_requests.h
  DEPS lockstep_serve_command lockstep_arguments lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_store lockstep_node lockstep_server lockstep_kv_migration
       lockstep_checkers lockstep_net lockstep_disk lockstep_kv lockstep_kv_backup lockstep_kv_gateway lockstep_kv_proto lockstep_docs_bson lockstep_docs_store lockstep_docs_sync
       lockstep_recovery lockstep_system lockstep_system_proto lockstep_docs_hub lockstep_docs_blocking lockstep_docs_command lockstep_docs_mcp
  LIBS absl::status absl::statusor absl::strings absl::time CLI11::CLI11 Boost::json)

target_compile_definitions(lockstep_serve_command PRIVATE LOCKSTEP_VERSION="${PROJECT_VERSION}")

# The files that `lockstep new` writes, as string literals.
file(GLOB counter_files LIST_DIRECTORIES false CONFIGURE_DEPENDS
  ${PROJECT_SOURCE_DIR}/examples/counter/* ${PROJECT_SOURCE_DIR}/examples/counter/.github/workflows/*)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${counter_files})
set(literals "")
foreach(path ${counter_files})
  file(RELATIVE_PATH name ${PROJECT_SOURCE_DIR}/examples/counter ${path})
  file(READ ${path} text)
  string(APPEND literals "{\"${name}\", R\"embedded(${text})embedded\"},\n")
endforeach()
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/generated/cli/counter_files.inc CONTENT "@literals@" @ONLY)

# All subcommands together.
lockstep_library(application
  SOURCES application.cc clock_command.cc entry_command.cc log_level_command.cc new_command.cc service_command.cc ui_command.cc
    top_command.cc top_text.cc standby_command.cc undo_archive.cc undo_command.cc undo_text.cc
  HEADERS application.h entry_command.h service_command.h standby_command.h top_command.h top_text.h ui_command.h undo_archive.h undo_text.h
  DEPS lockstep_cli lockstep_console lockstep_doctor lockstep_etcdctl lockstep_kv_standby lockstep_kv_undo lockstep_partition_commands LIBS absl::str_format CLI11::CLI11)

# Half of glibc's CPU time per call, and it gives memory back.
find_library(JEMALLOC jemalloc REQUIRED)
add_executable(lockstep main.cc allocator.cc)
target_link_libraries(lockstep PRIVATE lockstep_application lockstep_mutants_off)
# It only serves. A first `./dev up` runs it while the rest is compiled.
add_executable(lockstep_early main.cc allocator.cc)
target_compile_definitions(lockstep_early PRIVATE LOCKSTEP_SERVE_ALONE)
target_link_libraries(lockstep_early PRIVATE lockstep_serve_command lockstep_mutants_off)
set_target_properties(lockstep_early PROPERTIES OUTPUT_NAME lockstep RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/early)
if(NOT LOCKSTEP_SANITIZE)
  target_link_libraries(lockstep PRIVATE ${JEMALLOC})
  target_link_libraries(lockstep_early PRIVATE ${JEMALLOC})
endif()
if(LOCKSTEP_STATIC AND NOT LOCKSTEP_SANITIZE)
  # One file that needs libc and libm alone, and less memory than with fifty shared libraries.
  target_link_options(lockstep PRIVATE -static-libstdc++ -static-libgcc)
  # gold would export the ids of the locale's facets. A preloaded library's own libstdc++ would then number them, and crash ours.
  target_link_options(lockstep PRIVATE LINKER:--exclude-libs,libstdc++.a)
  target_sources(lockstep PRIVATE older_glibc.cc)
  target_link_options(lockstep PRIVATE LINKER:--wrap=arc4random,--wrap=arc4random_buf,--wrap=_dl_find_object)
  set_target_properties(lockstep PROPERTIES
    RULE_LAUNCH_LINK ${PROJECT_SOURCE_DIR}/cmake/link_archives.sh
    LINK_DEPENDS ${PROJECT_SOURCE_DIR}/cmake/link_archives.sh)
endif()
