// Tells the simulator which outbox message a request to a mock belongs to.
#ifndef LOCKSTEP_SIM_SCENARIO_MESSAGE_KEY_H_
#define LOCKSTEP_SIM_SCENARIO_MESSAGE_KEY_H_

#include <optional>
#include <string_view>

#include "framework/edge/http/http_types.h"
#include "framework/service/call_keys.h"

namespace lockstep::sim {

// The calls for a message without call keys have its key as their own.
inline std::optional<std::string_view> MessageKeyOf(const edge::HttpRequest& request) {
  const auto key = request.headers.Find(service::kMessageKeyHeader);
  return key ? key : request.headers.Find("Idempotency-Key");
}

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_MESSAGE_KEY_H_
