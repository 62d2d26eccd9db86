find_package(CapnProto REQUIRED)
lockstep_library(calls
  SOURCES call_format.cc capnp_check.cc capnp_types.cc codec.cc type_changes.cc type_graph.cc
  HEADERS call_format.h type_changes.h type_graph.h type_name.h
  DEPS lockstep_base
  LIBS absl::status absl::statusor absl::strings protobuf::libprotobuf CapnProto::capnp)
# With gcc too, because clang-tidy takes gcc's options.
target_compile_options(lockstep_calls PRIVATE --include=${PROJECT_SOURCE_DIR}/framework/wire/kj_comparisons.h)
