// A streaming call as the HTTP answer to a POST: one line of JSON for each message.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_JSON_LINES_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_JSON_LINES_H_

#include <cstdint>
#include <memory>

#include "framework/edge/http/http_types.h"
#include "framework/gateway/stream_call.h"

namespace lockstep::gateway {

// What a client is sent beside the messages. A space is never a line of its own, because JSON
// allows it before a value, but readers of lines cannot parse an empty one.
enum class Padding : uint8_t {
  kNone,       // but see StreamCall::AskForHeartbeat
  kHeartbeat,  // a space after each silence
  // For Lockstep's own clients, which probe a silent member and take a long silence as a sign of
  // health. They get no headers before the first message, and no heartbeat.
  kSilence,
  // The same, and a space after each piece. HTTP/1.0 has no chunks, so a proxy that speaks it turns
  // a member's crash into a clean end. These clients resume a stream whose last line is incomplete.
  kOpenLine,
};

// Suspends until the HTTP status is known. REQUIRES: the call has started.
edge::HttpResponse AnswerWithLines(Fiber& fiber, const std::shared_ptr<StreamCall>& call,
                                   Padding padding);

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_JSON_LINES_H_
