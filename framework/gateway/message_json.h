// MessageJson: protobuf messages as JSON, and back.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_MESSAGE_JSON_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_MESSAGE_JSON_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::gateway {

struct JsonSchema final {
  std::string descriptors;  // a serialized google.protobuf.FileDescriptorSet, with all imports
  bool ignores_unknown_fields = false;
  // For a user's service: takes the program's generated types in place of `descriptors`, and checks
  // each message before it is converted (json_cost.h, json_form.h).
  bool uses_linked_types = false;
};

// What the schema says of a gRPC method. Types by their full names ("etcdserverpb.RangeRequest").
struct MethodTypes final {
  std::string request;
  std::string response;
  bool requests_stream = false;
  bool responses_stream = false;
};

struct FieldShape final {
  std::string name;
  std::string message_type;  // empty for a scalar
  bool is_repeated = false;
};

// proto3's JSON: bytes in base64, numbers of 64 bits as text, names as in the .proto
// (lowerCamelCase is read as well), nothing for what is zero.
//
// The descriptors take a millisecond and a megabyte: make one when somebody asks. Not shared by
// threads.
class MessageJson final {
 public:
  explicit MessageJson(const JsonSchema& schema);
  MessageJson(const MessageJson&) = delete;
  MessageJson& operator=(const MessageJson&) = delete;
  ~MessageJson();

  // `method`: "/etcdserverpb.KV/Range". REQUIRES: the schema has it.
  MethodTypes TypesOf(std::string_view method) const;
  // REQUIRES: the schema has the type.
  std::optional<FieldShape> ShapeOf(const std::string& type, int field_number) const;
  // Of one JSON object (JsonValues). INVALID_ARGUMENT names the field and what is wrong with it.
  absl::StatusOr<std::string> ToBytes(const std::string& type, std::string_view json) const;
  // INTERNAL: the bytes are no such message. Lets
  // others run in between: suspends, if the message is large.
  absl::StatusOr<std::string> ToJson(Fiber& fiber, const std::string& type,
                                     std::string_view bytes) const;

 private:
  class Slices;
  class Types;
  std::unique_ptr<Types> types_;
  bool ignores_unknown_fields_;
  bool checks_messages_;
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_MESSAGE_JSON_H_
