lockstep_library(service
  SOURCES event_waits.cc handler_run.cc handlers.cc http_post.cc outbox.cc outbox_history.cc proto_schema.cc reflection.cc row_cache.cc rows.cc service.cc
    timers.cc typed_machine.cc typed_port.cc handler_failure.cc stored_schema.cc value_check.cc
    courier.cc service_gate.cc receivers.cc
  HEADERS event_waits.h handler_run.h handlers.h outbox.h proto_schema.h reflection.h row_cache.h rows.h service_format.h timers.h
    typed_machine.h typed_port.h handler_failure.h stored_schema.h value_check.h
    outbox_history.h post_gate.h receivers.h service_gate.h
  DEPS lockstep_access lockstep_base lockstep_fiber lockstep_machine lockstep_members lockstep_runtime lockstep_edge lockstep_calls lockstep_gateway lockstep_replica lockstep_node
  LIBS absl::cleanup absl::status absl::statusor absl::strings protobuf::libprotobuf)
