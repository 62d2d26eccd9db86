// Finds JSON that protobuf would take more than linear time or memory to convert.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_JSON_COST_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_JSON_COST_H_

#include <string_view>

#include "absl/status/status.h"

namespace google::protobuf {
class Descriptor;
}  // namespace google::protobuf

namespace lockstep::gateway {

// Whether the type can contain an Any or a FieldMask. Other types need no check.
bool CanBeCostly(const google::protobuf::Descriptor& type);
// INVALID_ARGUMENT says what is too costly.
absl::Status CheckJsonCost(const google::protobuf::Descriptor& type, std::string_view json);

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_JSON_COST_H_
