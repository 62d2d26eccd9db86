#include "framework/edge/http/response_reading.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::edge {
namespace {

constexpr limits::Tunable<size_t> kReadBytes{"http.client_read_bytes", 16 << 10, 1, 512};
constexpr Duration kIgnoredBodyTimeout = Milliseconds(250);
constexpr size_t kIgnoredBodyBytesMax = size_t{4} << 20;

}  // namespace

absl::StatusOr<StreamAfterResponse> ReceiveResponse(Fiber& fiber, runtime::Stream& stream,
                                                    const runtime::Address& server,
                                                    const HttpClientOptions& options,
                                                    MonoTime deadline, HttpReader& reader,
                                                    HttpReader* second) {
  StreamAfterResponse after = StreamAfterResponse::kOpen;
  while (!reader.is_done()) {
    char buffer[kReadBytes.usual()];
    ASSIGN_OR_RETURN(const size_t count, stream.Read(fiber, absl::MakeSpan(buffer, kReadBytes())));
    if (count > 0) {
      reader.Feed({buffer, count});
      if (second != nullptr) second->Feed({buffer, count});
      if (const Duration late = fiber.now() + options.overtime_silence - deadline;
          options.overtime_max > Duration(0) && late > Duration(0)) {
        stream.SetReadDeadline(deadline + std::min(late, options.overtime_max));
      }
    } else {
      if (!reader.has_begun()) return absl::UnavailableError("the server closed the connection");
      reader.FeedEnd();
      after = StreamAfterResponse::kEnded;
    }
    if (!reader.refusal()) continue;
    const std::string text = absl::StrCat(server, ": a bad answer: ", reader.refusal()->reason);
    return reader.refusal()->status == 413 ? absl::ResourceExhaustedError(text)
                                           : absl::UnavailableError(text);
  }
  return after;
}

void DrainIgnoredBody(Fiber& fiber, runtime::Stream& stream, HttpReader* reader) {
  stream.SetReadDeadline(fiber.now() + kIgnoredBodyTimeout);
  char buffer[kReadBytes.usual()];
  for (size_t total = 0; total < kIgnoredBodyBytesMax;) {
    if (reader != nullptr && reader->is_done()) return;
    const size_t count = stream.Read(fiber, absl::MakeSpan(buffer)).value_or(0);
    if (count == 0) return;
    if (reader != nullptr) reader->Feed({buffer, count});
    total += count;
  }
}

}  // namespace lockstep::edge
