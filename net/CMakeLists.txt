lockstep_library(net
  SOURCES connection_capacity.cc dial_race.cc environment.cc json_trace.cc lingerer.cc log_line.cc log_relay.cc loop.cc resolver.cc signals.cc socket_address.cc
    system_devices.cc tcp_network.cc tcp_stream.cc thread_offload.cc turn_meter.cc unique_fd.cc
  HEADERS bind_probe.h connection_capacity.h dial_race.h environment.h json_trace.h lingerer.h log_line.h log_relay.h loop.h resolver.h signals.h socket_address.h
    system_devices.h tcp_network.h tcp_stream.h thread_offload.h turn_meter.h unique_fd.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime
  LIBS absl::btree absl::any_invocable absl::function_ref absl::status absl::statusor absl::strings
    absl::str_format absl::span Threads::Threads)
