// Tells the simulator which outbox message a request to a mock belongs to, and what an attempt's
// error says about its keys.
#ifndef LOCKSTEP_SIM_SCENARIO_MESSAGE_KEY_H_
#define LOCKSTEP_SIM_SCENARIO_MESSAGE_KEY_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/match.h"
#include "framework/edge/http/http_types.h"
#include "framework/service/call_keys.h"

namespace lockstep::sim {

// The calls for a message without call keys have its key as their own.
inline std::optional<std::string_view> MessageKeyOf(const edge::HttpRequest& request) {
  const auto key = request.headers.Find(service::kMessageKeyHeader);
  return key ? key : request.headers.Find("Idempotency-Key");
}

inline constexpr char kNameKeysAdvice[] =
    "The call's idempotency key is in doubt, so name the keys of the handler's calls "
    "(docs/service-outbox.md, \"Idempotency keys\")";

// For the errors of service::CallKeys. The log has only their text.
inline bool IsKeyInDoubt(const std::string& error) {
  return absl::StrContains(error, "the request was not sent, because") ||
         absl::StrContains(error, "a request has other fields than");
}

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_MESSAGE_KEY_H_
