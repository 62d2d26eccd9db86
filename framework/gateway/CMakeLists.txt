find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(gateway
  SOURCES answer_room.cc answers.cc gateway.cc incremental_json.cc json_cost.cc json_form.cc json_lines.cc json_values.cc
    message_json.cc server_events.cc stream_call.cc unary_call.cc wire_field.cc
  HEADERS answer_room.h answers.h call_record.h gateway.h incremental_json.h json_cost.h json_form.h json_lines.h
    json_values.h message_json.h server_events.h stream_call.h unary_call.h wire_field.h
  DEPS lockstep_base lockstep_fiber lockstep_edge
  LIBS absl::cleanup absl::status absl::statusor absl::strings absl::span protobuf::libprotobuf Boost::json)
