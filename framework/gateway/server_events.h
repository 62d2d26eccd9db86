// A stream with cursors as server-sent events, for a browser's EventSource.
//
// An event's id is its message's cursor as in JSON, without quotes and percent-encoded. The browser
// sends it back as Last-Event-ID, which replaces the cursor of the request.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_SERVER_EVENTS_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_SERVER_EVENTS_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/http/http_types.h"
#include "framework/gateway/message_json.h"
#include "framework/gateway/stream_call.h"

namespace lockstep::gateway {

bool WantsEvents(const edge::HttpRequest& request);

// EventSource can send neither a body nor headers, so the URL has both.
struct EventQuery final {
  // INVALID_ARGUMENT.
  static absl::StatusOr<EventQuery> Of(const edge::HttpRequest& request);

  std::string request;  // JSON
  std::string token;
};

// REQUIRES, here and below: the types are linked into the program, and have a field `cursor`.
// Puts the cursor of Last-Event-ID, if any, into `message`. INVALID_ARGUMENT.
absl::Status ResumeAfterLastEvent(const edge::HttpRequest& request, const MessageJson& json,
                                  const std::string& type, std::string& message);

// Suspends until the HTTP status is known. `json` is borrowed. REQUIRES: the call has started.
edge::HttpResponse AnswerWithEvents(Fiber& fiber, const std::shared_ptr<StreamCall>& call,
                                    const MessageJson& json, const std::string& type);
// Turns an error after which the browser should try again into an answer that makes it do so.
edge::HttpResponse KeepListener(edge::HttpResponse answer);

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_SERVER_EVENTS_H_
