#include "kv/migration/steady_client.h"

#include <google/protobuf/message_lite.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace lockstep::kv {
namespace {

constexpr Duration kPatience = Seconds(30);
constexpr Duration kAnswerTimeout = Seconds(10);
constexpr Duration kRetryPause = Milliseconds(200);

// What may go away: no connection, no leader, too much to do. (Not a full store.)
bool IsPassing(edge::GrpcOutcome outcome, const edge::GrpcStatus& status) {
  if (absl::StrContains(status.message, "space exceeded")) return false;
  return outcome != edge::GrpcOutcome::kAnswered || status.code == edge::GrpcCode::kUnavailable ||
         status.code == edge::GrpcCode::kResourceExhausted ||
         status.code == edge::GrpcCode::kDeadlineExceeded;
}

}  // namespace

absl::Status SteadyClient::Named(absl::StatusCode code, absl::string_view text) const {
  return absl::Status(code, absl::StrCat(name_, ": ", text));
}

absl::Status SteadyClient::Call(Fiber& fiber, std::string_view method,
                                const google::protobuf::MessageLite& request,
                                google::protobuf::MessageLite& response) {
  const std::string bytes = request.SerializeAsString();
  const MonoTime deadline = fiber.now() + kPatience;
  for (;;) {
    const edge::GrpcResult result =
        ask_(fiber, endpoint_, method, bytes, fiber.now() + kAnswerTimeout);
    if (result.ok()) {
      if (response.ParseFromString(result.response)) return absl::OkStatus();
      return Named(absl::StatusCode::kDataLoss, "the answer is malformed");
    }
    if (!IsPassing(result.outcome, {result.code, result.message}) || fiber.now() > deadline) {
      return Named(static_cast<absl::StatusCode>(result.code), result.message);
    }
    TryNextEndpoint();
    fiber.SleepFor(kRetryPause);
  }
}

absl::StatusOr<std::unique_ptr<edge::GrpcClientStream>> SteadyClient::OpenStream(
    Fiber& fiber, std::string_view method) {
  edge::Metadata metadata;
  metadata.Add("hasleader", "true");
  absl::Status failure;
  for (size_t tried = 0; tried < endpoints_; ++tried) {
    auto stream = open_stream_(fiber, endpoint_, method, metadata, fiber.now() + kAnswerTimeout);
    if (stream.ok()) return stream;
    failure = Named(stream.status().code(), stream.status().message());
    TryNextEndpoint();
  }
  return failure;
}

absl::Status SteadyClient::EndOf(const edge::GrpcClientStream& stream) {
  const edge::GrpcStatus& status = stream.status();
  // (Logged in again, it may go on as well.)
  const bool is_forgotten = status.code == edge::GrpcCode::kUnauthenticated;
  if (is_forgotten) forget_login_(endpoint_);
  const bool passes = status.ok() || is_forgotten || IsPassing(stream.outcome(), status);
  if (passes) TryNextEndpoint();
  return Named(passes ? absl::StatusCode::kUnavailable : static_cast<absl::StatusCode>(status.code),
               status.message);
}

}  // namespace lockstep::kv
