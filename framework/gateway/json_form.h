// Whether a protobuf message can be rendered as JSON, without rendering it.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_JSON_FORM_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_JSON_FORM_H_

#include <optional>
#include <string>
#include <string_view>

namespace google::protobuf {
class Descriptor;
}  // namespace google::protobuf

namespace lockstep::gateway {

// Converting an Any copies all that it contains, so the cost grows with the square of the nesting.
// This is the limit for a request.
inline constexpr int kNestedAnyMax = 4;
// A handler wraps a request in a row, and a row in a response.
inline constexpr int kRequestSpareLevels = 6;
inline constexpr int kRowSpareLevels = 3;

struct JsonFormRules final {
  int spare_levels = 0;  // it must still fit when it is wrapped in this many messages
  bool allows_unknown_any = false;
};

struct Flaw final {
  std::string ToString() const { return (field.empty() ? "it" : field) + " " + reason; }

  std::string reason;   // "is malformed"
  std::string field{};  // its full name; empty for the whole message
};

// Finds a field that has no JSON form. Takes linear time and bounded stack for any
// bytes. protobuf's own converter does not: it trusts the contents of an Any, at any depth.
// Replicas must agree on the reason, so a change of a rule or a text needs a new protocol version.
std::optional<Flaw> JsonFlaw(const google::protobuf::Descriptor& type, std::string_view bytes,
                             JsonFormRules rules = {});

// The type that an Any's URL names, or null.
const google::protobuf::Descriptor* TypeInAny(const google::protobuf::Descriptor& any,
                                              std::string_view url);

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_JSON_FORM_H_
