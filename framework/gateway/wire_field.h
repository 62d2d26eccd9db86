// The fields of a serialized protobuf message, without parsing it into objects.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_WIRE_FIELD_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_WIRE_FIELD_H_

#include <cstdint>
#include <optional>
#include <string_view>

namespace lockstep::gateway {

// Borrows the message.
struct WireField final {
  int number = 0;
  std::string_view bytes;    // all of them, with the tag
  std::string_view payload;  // of a text or a message, without its length
  int wire_type = 0;
  uint64_t value = 0;  // of a varint or of 64 fixed bits
};

// Nothing: the message is empty or malformed.
std::optional<WireField> FirstField(std::string_view message);

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_WIRE_FIELD_H_
