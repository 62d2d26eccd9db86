lockstep_library(runtime
  HEADERS byte_source.h cipher.h clock.h disk.h environment.h fault_points.h file_origin.h mailbox.h movable_stream.h network.h offload.h random.h
    timeline.h trace.h
  DEPS lockstep_base lockstep_fiber
  LIBS absl::status absl::statusor absl::strings absl::any_invocable absl::function_ref absl::span)
