#include "framework/node/group_service.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/limits.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/grpc/result_forecast.h"
#include "framework/members/agreement.h"
#include "framework/members/member_change.h"
#include "framework/members/peer_address.h"
#include "framework/node/budgeted_group_service.h"
#include "framework/node/group_calls.h"
#include "framework/node/safety/member_safety.h"
#include "framework/node/timeouts.h"

namespace lockstep::replica {
namespace {

constexpr int64_t kMaxStalenessMs = 24 * int64_t{3600} * 1000;

edge::GrpcStatus ServeChange(Fiber& fiber, const edge::GrpcRequest& request, GroupClient& client,
                             runtime::Random& random, std::string* response) {
  std::optional<MemberChange> change =
      DecodeMemberChange({request.message.data(), request.message.size()});
  if (!change) return {edge::GrpcCode::kInvalidArgument, "malformed change of members"};
  const absl::string_view scheme = SchemeIn(request.metadata.Find("peer-scheme").value_or(""));
  for (MemberStep& step : change->steps) {
    for (runtime::Address& address : step.member.peers) address = WithScheme(scheme, address);
    const bool is_new = step.kind == MemberStep::Kind::kAdd && step.member.id == NodeId(0);
    if (is_new) step.member.id = DrawMemberId(random);
  }
  const MonoTime deadline = QuorumDeadline(fiber, request);
  const auto risks = MemberSafety::CheckChange(fiber, client, *change, request.metadata, deadline);
  if (!risks.ok()) return edge::GrpcStatus::Of(risks.status());
  if (!risks->empty()) {
    *response = EncodeRefusal(MemberRefusal::kUnhealthy) + Summarize(*risks);
    return {};
  }
  const auto refusal = client.ChangeMembers(fiber, *change, deadline);
  if (!refusal.ok()) return edge::GrpcStatus::Of(refusal.status());
  *response = EncodeRefusal(*refusal);
  if (*refusal != MemberRefusal::kNone) return {};
  client.AwaitChange(fiber, *change, std::min(deadline, fiber.now() + kChangeTimeout));
  const auto list = client.Members(fiber, deadline);
  if (!list.ok()) return edge::GrpcStatus::Of(list.status());
  response->append(EncodeMemberList(**list));
  return {};
}

}  // namespace

absl::StatusOr<Duration> MaxStaleness(const edge::GrpcRequest& request) {
  const auto asked = request.metadata.Find("max-staleness-ms");
  if (!asked) return Duration(0);
  int64_t ms = 0;
  if (!absl::SimpleAtoi(*asked, &ms) || ms < 1 || ms > kMaxStalenessMs) {
    return absl::InvalidArgumentError(absl::StrCat(
        "max-staleness-ms '", *asked, "' is not a number from 1 to ", kMaxStalenessMs));
  }
  return Milliseconds(ms);
}

void AddGroupService(edge::GrpcRegistry& registry, GroupClient& client, runtime::Random& random) {
  AddBudgetedGroupService(registry, client, random, {});
}

void AddBudgetedGroupService(edge::GrpcRegistry& registry, GroupClient& client,
                             runtime::Random& random, const edge::GrpcBudgetLimits& budget) {
  registry.AddUnary(
      "/lockstep.Group/ChangeMembers",
      [&client, &random](Fiber& fiber, const edge::GrpcRequest& request, std::string* response) {
        return ServeChange(fiber, request, client, random, response);
      });
  registry.AddUnary(
      "/lockstep.Group/Agree",
      [&client](Fiber& fiber, const edge::GrpcRequest& request, std::string*) -> edge::GrpcStatus {
        const std::string_view text(request.message.data(), request.message.size());
        const std::optional<uint32_t> version = DecodeVersion(text);
        if (!version) {
          return {edge::GrpcCode::kInvalidArgument, "malformed protocol version"};
        }
        const absl::Status agreed = client.AgreeOn(fiber, *version, QuorumDeadline(fiber, request));
        return agreed.ok() ? edge::GrpcStatus() : edge::GrpcStatus::Of(agreed);
      });
  const auto forecast = std::make_shared<edge::ResultForecast>(budget.large_bytes_max());
  for (const char* method : {edge::kGroupPropose, edge::kGroupProposeOnce}) {
    registry.AddUnary(method, [&client, forecast](Fiber& fiber, const edge::GrpcRequest& request,
                                                  std::string* response) {
      const std::string_view command(request.message.data(), request.message.size());
      const auto propose = [&] { return ProposeForCall(fiber, request, client, command); };
      const Duration timeout = QuorumDeadline(fiber, request) - fiber.now();
      return Respond(forecast->Admit(fiber, request.room, "", timeout, propose), response);
    });
  }
  registry.AddUnary(edge::kGroupQuery, [&client](Fiber& fiber, const edge::GrpcRequest& request,
                                                 std::string* response) {
    const absl::Status caught_up = CatchUpForCall(fiber, request, client);
    if (!caught_up.ok()) return edge::GrpcStatus::Of(caught_up);
    const auto read = [&] {
      return client.Query(fiber, std::string(request.message), Consistency::kSerializable,
                          QuorumDeadline(fiber, request));
    };
    size_t bytes = request.room.ReserveAvailable(fiber);
    if (bytes == 0) return request.room.Busy();
    if (bytes == edge::kSmallResponseBytes) {
      // Memory is short, so a larger result is dropped while its call waits.
      absl::StatusOr<std::string> result = read();
      if (!result.ok() || result->size() <= bytes) return Respond(std::move(result), response);
      bytes = result->size();
      std::string().swap(*result);
      if (!request.room.Reserve(fiber, bytes)) return request.room.Busy();
    }
    return Respond(read(), response);
  });
}

}  // namespace lockstep::replica
