// Stored keys and values as JSON, by their stored type.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_VALUE_JSON_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_VALUE_JSON_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/calls/type_graph.h"
#include "framework/fiber/scheduler.h"
#include "framework/gateway/message_json.h"
#include "lockstep/row_cursor.h"

namespace lockstep::service {

std::string JsonString(std::string_view text);
// A string beyond 2^53, which JavaScript would round.
std::string JsonNumber(uint64_t number);
// RFC 3339 in UTC, in quotes.
std::string JsonTime(WallTime time);

// What it cannot read, such as a type with a codec of its own, becomes {"base64": "..."}.
class ValueJson final {
 public:
  // The fields of a TypeGraph's first node.
  enum class Part : uint8_t { kKey, kValue };

  explicit ValueJson(Fiber& fiber) : fiber_(fiber) {}

  // `type` may be empty. Suspends for a large message.
  std::string Render(const std::optional<TypeGraph>& type, Part part, std::string_view bytes);

 private:
  std::optional<std::string> RenderNode(const TypeGraph& graph, size_t at, std::string_view bytes);
  std::optional<std::string> RenderFields(const TypeGraph& graph, const TypeGraph::Node& node,
                                          std::string_view bytes);
  std::optional<std::string> RenderMessage(const std::string& name, std::string_view bytes);

  Fiber& fiber_;
  std::unique_ptr<gateway::MessageJson> messages_;  // made when it is needed
};

// For people: "(std::string, uint64_t)".
std::string TypeText(const TypeGraph& graph, ValueJson::Part part);
// The rows with this key, or with these first elements of a tuple, as an operator types them.
// INVALID_ARGUMENT: they do not fit the type.
absl::StatusOr<internal::RowRange> RangeOfKey(const TypeGraph& graph,
                                              const std::vector<std::string>& words);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_VALUE_JSON_H_
