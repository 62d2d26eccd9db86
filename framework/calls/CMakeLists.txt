find_package(CapnProto REQUIRED)
lockstep_library(calls
  SOURCES call_format.cc capnp_check.cc capnp_types.cc codec.cc row_cursor.cc type_changes.cc type_graph.cc
  HEADERS call_format.h inspection.h routes.h slot_group.h type_changes.h type_graph.h type_name.h upgrade_progress.h
  DEPS lockstep_base
  LIBS absl::status absl::statusor absl::strings protobuf::libprotobuf CapnProto::capnp)
# lockstep/row_cursor.h needs it.
target_link_libraries(lockstep_calls PUBLIC lockstep_machine)
