# The descriptors that JSON is read and written by: the generated classes are for protobuf's lite runtime and have none.
find_package(Protobuf REQUIRED)
set(descriptor_set ${PROJECT_BINARY_DIR}/generated/kv/gateway/descriptors.pb)
set(descriptors ${PROJECT_BINARY_DIR}/generated/kv/gateway/descriptors.cc)
foreach(name auth election kv lock rpc revisions)
  list(APPEND protos ${PROJECT_SOURCE_DIR}/kv/proto/${name}.proto)
endforeach()
list(APPEND protos ${PROJECT_SOURCE_DIR}/kv/partitions/proto/ranges.proto ${PROJECT_SOURCE_DIR}/kv/cluster/proto/admin.proto)
add_custom_command(
  OUTPUT ${descriptors}
  COMMAND ${CMAKE_COMMAND} -E make_directory ${PROJECT_BINARY_DIR}/generated/kv/gateway
  COMMAND protobuf::protoc --proto_path=${PROJECT_SOURCE_DIR} --descriptor_set_out=${descriptor_set} ${protos}
  COMMAND ${CMAKE_COMMAND} -DINPUT=${descriptor_set} -DOUTPUT=${descriptors} -DHEADER=kv/gateway/descriptors.h
    -DNAMESPACE=lockstep::kv -DFUNCTION=Descriptors -P ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
  DEPENDS ${protos} ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
  COMMENT "kv/gateway: descriptors")

find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(kv_gateway
  SOURCES http_access.cc ranges_routes.cc request_summary.cc routes.cc ${descriptors}
  HEADERS descriptors.h http_access.h ranges_routes.h request_summary.h routes.h watch_heartbeat.h
  DEPS lockstep_access lockstep_base lockstep_edge lockstep_gateway lockstep_kv_proto lockstep_ranges_proto
  LIBS absl::algorithm_container absl::status absl::statusor absl::strings absl::span protobuf::libprotobuf Boost::json)
