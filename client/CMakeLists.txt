lockstep_library(client
  SOURCES client.cc client_settings.cc client_thread.cc connection.cc discovery.cc endpoint.cc fiber_client.cc stream.cc
  HEADERS client_settings.h client_thread.h connection.h discovery.h endpoint.h fiber_client.h rotation.h stream.h
  DEPS lockstep_base lockstep_calls lockstep_fiber lockstep_runtime lockstep_edge lockstep_net lockstep_disk
  LIBS protobuf::libprotobuf absl::cleanup absl::status absl::statusor absl::strings)
