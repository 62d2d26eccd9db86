# The descriptors that JSON is read and written by: the generated classes are for protobuf's lite runtime and have none.
find_package(Protobuf REQUIRED)
set(descriptor_set ${PROJECT_BINARY_DIR}/generated/kv/gateway/descriptors.pb)
set(descriptors ${PROJECT_BINARY_DIR}/generated/kv/gateway/descriptors.cc)
foreach(name auth election kv lock rpc)
  list(APPEND protos ${PROJECT_SOURCE_DIR}/kv/proto/${name}.proto)
endforeach()
list(APPEND protos ${PROJECT_SOURCE_DIR}/ranges/proto/ranges.proto ${PROJECT_SOURCE_DIR}/system/proto/admin.proto)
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
  SOURCES answer_room.cc answers.cc gateway.cc http_access.cc json_values.cc message_json.cc request_summary.cc routes.cc stream_call.cc
    wire_field.cc ${descriptors}
  HEADERS answer_room.h answers.h call_record.h descriptors.h gateway.h http_access.h json_values.h message_json.h request_summary.h
    routes.h stream_call.h wire_field.h
  DEPS lockstep_base lockstep_fiber lockstep_edge
  LIBS absl::algorithm_container absl::cleanup absl::status absl::statusor absl::strings absl::span protobuf::libprotobuf Boost::json)
