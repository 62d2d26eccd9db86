#include "kv/migration/steady_client.h"

#include <google/protobuf/message_lite.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/rotation.h"

namespace lockstep::kv {
namespace {

constexpr Duration kPatience = Seconds(30);

// What may go away: no connection, no leader, too much to do. (Not a full store.)
bool IsPassing(const edge::GrpcResult& result) {
  if (absl::StrContains(result.message, "space exceeded")) return false;
  return client::IsOutage(result) || result.code == edge::GrpcCode::kResourceExhausted;
}

}  // namespace

absl::Status SteadyClient::Named(const absl::Status& status) const {
  return {status.code(), absl::StrCat(name_, ": ", status.message())};
}

absl::Status SteadyClient::Call(Fiber& fiber, std::string_view method,
                                const google::protobuf::MessageLite& request,
                                google::protobuf::MessageLite& response) {
  const std::string bytes = request.SerializeAsString();
  const MonoTime deadline = fiber.now() + kPatience;
  for (size_t round = 0;; ++round) {
    // One member at a time: a second copy of a batch could arrive after the next batch.
    const auto answer = connection_.Call(fiber, method, bytes, client::Connection::Retry::kIfUnseen,
                                         fiber.now() + kAnswerTimeout);
    if (answer.ok()) {
      if (response.ParseFromString(answer.last.response)) return absl::OkStatus();
      return Named(absl::DataLossError("the answer is malformed"));
    }
    if (!IsPassing(answer.last) || fiber.now() > deadline)
      return Named(client::StatusOf(answer.last));
    ++retries_;
    connection_.Leave(answer.endpoint);
    fiber.SleepFor(client::BackoffPause(round));
  }
}

}  // namespace lockstep::kv
