lockstep_library(client
  SOURCES client.cc client_settings.cc client_thread.cc connection.cc endpoint.cc fiber_client.cc stream.cc
  HEADERS client_settings.h client_thread.h connection.h endpoint.h fiber_client.h rotation.h stream.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_net lockstep_disk
  LIBS protobuf::libprotobuf absl::cleanup absl::status absl::statusor absl::strings)
# The templates of lockstep/client.h need it.
target_link_libraries(lockstep_client PUBLIC lockstep_calls)
