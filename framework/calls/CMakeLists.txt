find_package(CapnProto REQUIRED)
lockstep_library(calls
  SOURCES call_format.cc capnp_check.cc codec.cc
  HEADERS call_format.h
  DEPS lockstep_base
  LIBS absl::status absl::statusor protobuf::libprotobuf CapnProto::capnp)
# With gcc too, because clang-tidy takes gcc's options.
target_compile_options(lockstep_calls PRIVATE --include=${PROJECT_SOURCE_DIR}/framework/wire/kj_comparisons.h)
