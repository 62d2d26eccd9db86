// JsonValues: where one JSON value of a text ends and the next one begins.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_JSON_VALUES_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_JSON_VALUES_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"

namespace lockstep::gateway {

// A value within a value within a value: what requests of 32 nested transactions take.
inline constexpr size_t kJsonDepthMax = 99;
// The default limit on the values within one request, at all depths. Each takes microseconds to
// convert. The largest transaction of 128 operations has about 5,000.
inline constexpr size_t kJsonValuesMax = 32'768;

// Cuts a text into the values that stand in it one after the other, with or without white space
// between them, and looks at nothing behind the one that it was asked for. Strict: what passes is
// JSON [RFC 8259], though strings may hold bytes that are not UTF-8. Borrows the text. A value.
class JsonValues final {
 public:
  // A value that consists of more than `parts_max` values is RESOURCE_EXHAUSTED.
  explicit JsonValues(std::string_view text, size_t parts_max = SIZE_MAX)
      : left_(text), parts_max_(parts_max) {}

  // The next value; an empty one if there is none. INVALID_ARGUMENT says what is wrong in the words
  // of Go's encoding/json, which etcd's users know; there is no further value then.
  absl::StatusOr<std::string_view> Next();
  // What Next has not looked at yet.
  std::string_view left() const { return left_; }
  // How many values the last one consists of, including itself.
  size_t parts() const { return parts_; }

 private:
  std::string_view left_;
  size_t parts_max_;
  size_t parts_ = 0;
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_JSON_VALUES_H_
