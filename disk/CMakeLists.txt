lockstep_library(disk
  SOURCES data_directory.cc directories.cc errno_status.cc exhausted_resource.cc file_birth.cc open_directory.cc pinned_paths.cc plain_file.cc posix_disk.cc posix_file.cc
    system_trust.cc text_file.cc whole_files.cc access_probes.cc rereading.cc file_thread.cc
  HEADERS data_directory.h directories.h errno_status.h exhausted_resource.h file_birth.h open_directory.h pinned_paths.h plain_file.h posix_disk.h posix_file.h
    system_trust.h text_file.h access_probes.h rereading.h file_thread.h
  DEPS lockstep_base lockstep_runtime
  LIBS absl::any_invocable absl::cleanup absl::function_ref absl::status absl::statusor absl::strings absl::span)
