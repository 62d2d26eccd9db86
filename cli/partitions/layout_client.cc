#include "cli/partitions/layout_client.h"

#include "framework/node/admin_service.h"
#include "kv/cluster/placement/explanation.h"
#include "lockstep/codec.h"

namespace lockstep::cli {

Client::Answer LayoutClient::Ask(Fiber& fiber, const std::string& method,
                                 const google::protobuf::MessageLite& request,
                                 const std::optional<placement::OperatorRequest>& for_slots,
                                 Client::Retry retry) {
  if (!has_slots_ || !for_slots) {
    Client::Answer answer =
        client_.Ask(fiber, "/lockstep.admin.v1.Admin/" + method, request, retry);
    if (answer.last.code != edge::GrpcCode::kUnimplemented) return answer;
    if (!for_slots) {
      answer.failures += " (this needs partitions; slots can only be moved and explained)";
      return answer;
    }
  }
  const std::string bytes = Codec<placement::OperatorRequest>::Encode(*for_slots);
  const MonoTime deadline = fiber.now() + client_.command_timeout();
  Client::Answer answer;
  // During an upgrade, only some members have the method.
  for (size_t tries = 0; tries < client_.size(); ++tries) {
    answer = client_.AskAll(fiber, replica::kPlaceMethod, bytes, retry, deadline);
    if (answer.last.code != edge::GrpcCode::kUnimplemented) break;
    client_.Leave(answer.endpoint);
  }
  has_slots_ |= answer.ok();
  if (answer.last.code == edge::GrpcCode::kUnimplemented)
    answer.failures += " (the service has no partitions or slots, or this member needs an upgrade)";
  return answer;
}

Client::Answer LayoutClient::Explain(Fiber& fiber, admin::v1::ExplainResponse& layout) {
  Client::Answer answer = Ask(fiber, "Explain", admin::v1::Empty(), placement::OperatorRequest(),
                              Client::Retry::kUntilAnswer);
  if (!answer.ok() || (!has_slots_ && layout.ParseFromString(answer.last.response))) return answer;
  const auto view =
      has_slots_ ? Codec<placement::Explanation>::Decode(answer.last.response) : std::nullopt;
  if (view) {
    layout = system::ToResponse(*view);
  } else {
    answer.last.code = edge::GrpcCode::kInternal;
    answer.failures = "the answer is malformed";
  }
  return answer;
}

}  // namespace lockstep::cli
