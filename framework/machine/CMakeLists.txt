lockstep_library(machine
  HEADERS forwarding.h history.h lendable_view.h row_caching.h machine_version.h migration.h ordered_store.h program_notes.h purgeable_store.h rewritable_store.h state_machine.h
  DEPS lockstep_base lockstep_fiber
  LIBS absl::cord absl::status absl::statusor absl::strings absl::function_ref)
