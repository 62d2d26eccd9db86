// IncrementalJson: converts a protobuf message to JSON while its bytes arrive.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_INCREMENTAL_JSON_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_INCREMENTAL_JSON_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/gateway/message_json.h"

namespace lockstep::gateway {

// Yields the text of MessageJson::ToJson, and buffers at most one scalar field or small message.
// It is for a server's own responses: fields come in order, and none is a map or a well-known type.
class IncrementalJson final {
 public:
  // Borrows `json`.
  IncrementalJson(const MessageJson& json, std::string type, size_t message_bytes);

  // Takes the next bytes and returns the next text, which may be empty. INTERNAL: they are no such
  // message. May suspend.
  absl::StatusOr<std::string> Add(Fiber& fiber, std::string_view bytes);
  bool is_complete() const { return open_.empty(); }

 private:
  struct Object final {
    std::string type;
    size_t bytes_left = 0;
    int last_field = 0;
    bool is_in_array = false;
  };

  // These return how many bytes they have consumed; 0 if they need more.
  absl::StatusOr<size_t> WriteFields(Fiber& fiber, std::string_view bytes);
  absl::StatusOr<size_t> OpenObject(std::string_view bytes);
  void BeginValue(int number, const FieldShape& shape);

  const MessageJson& json_;
  std::vector<Object> open_;  // outermost first
  std::string pending_;
  std::string text_ = "{";
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_INCREMENTAL_JSON_H_
