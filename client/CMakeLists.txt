lockstep_library(client
  SOURCES client.cc client_settings.cc client_thread.cc fiber_client.cc
  HEADERS client_settings.h client_thread.h fiber_client.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_net
  LIBS absl::status absl::statusor absl::strings)
# The templates of lockstep/client.h need it.
target_link_libraries(lockstep_client PUBLIC lockstep_calls)
