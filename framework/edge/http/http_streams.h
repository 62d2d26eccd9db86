// What all HTTP streams share: their heartbeat, and the form of server-sent events. [HTML Living
// Standard, 9.2]
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_STREAMS_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_STREAMS_H_

#include <string>
#include <utility>

#include "framework/base/time.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::edge {

// A proxy closes a silent response: nginx after 60 s, and Debian's haproxy after 50 s.
inline constexpr Duration kStreamHeartbeat = Seconds(10);

inline constexpr char kEventStreamType[] = "text/event-stream";
// A comment, which EventSource ignores.
inline constexpr char kEventHeartbeat[] = ":\n\n";
// How many milliseconds EventSource waits before it reconnects.
inline constexpr char kEventRetry[] = "retry: 1000\n\n";

inline HttpResponse EventStream(std::string body) {
  HttpResponse response;
  response.headers.Add("Content-Type", kEventStreamType);
  response.headers.Add("Cache-Control", "no-store");
  response.body = std::move(body);
  return response;
}

// EventSource never reconnects after a status other than 200. So a passing failure is a stream that
// ends at once, with the reason in a comment. REQUIRES: `reason` is one line.
inline HttpResponse PostponedEventStream(const std::string& reason) {
  return EventStream(": " + reason + "\n" + kEventRetry);
}

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_STREAMS_H_
