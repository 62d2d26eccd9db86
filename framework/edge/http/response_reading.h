// Reads a response from a stream, for HttpClient and OutsideRoute.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_RESPONSE_READING_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_RESPONSE_READING_H_

#include "absl/status/statusor.h"
#include "framework/edge/http/http_client.h"

namespace lockstep::edge {

enum class StreamAfterResponse { kOpen, kEnded };

// Suspends until `reader` is done. `second`, if not null, gets the same bytes. Errors are those of
// HttpClient::Send, and name `server`.
absl::StatusOr<StreamAfterResponse> ReceiveResponse(Fiber& fiber, runtime::Stream& stream,
                                                    const runtime::Address& server,
                                                    const HttpClientOptions& options,
                                                    MonoTime deadline, HttpReader& reader,
                                                    HttpReader* second = nullptr);

// Reads on for a moment, because closing with unread bytes would reset the connection while the
// server is writing. `reader`, if not null, gets the bytes, and ends the wait once it is done.
void DrainIgnoredBody(Fiber& fiber, runtime::Stream& stream, HttpReader* reader = nullptr);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_RESPONSE_READING_H_
