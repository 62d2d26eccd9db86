lockstep_library(machine
  HEADERS apply_step.h changing_program.h crash_guard.h forwarding.h history.h lendable_view.h row_caching.h machine_version.h migration.h ordered_store.h program_notes.h purgeable_store.h query_identity.h rewritable_store.h state_machine.h unlisted_files.h
  DEPS lockstep_base lockstep_fiber
  LIBS absl::cord absl::status absl::statusor absl::strings absl::function_ref)
