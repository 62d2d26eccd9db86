#include "framework/service/local_group.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "absl/cleanup/cleanup.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/members/agreement.h"
#include "framework/node/main_group_news.h"
#include "framework/node/safety/giving_way.h"
#include "framework/node/timeouts.h"
#include "framework/replica/mirror.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr Duration kShortestPauseLook = Milliseconds(2);
constexpr Duration kLongestPauseLook = Milliseconds(100);
// So that the caller hears that nothing was written.
constexpr Duration kPausedAnswerMargin = Milliseconds(200);

}  // namespace

absl::StatusOr<std::string> LocalGroup::Run(Fiber& fiber, GroupCall call, MonoTime deadline) {
  switch (call.verb) {
    case GroupCall::Verb::kQuery:
      return Read(fiber, std::move(call), deadline);
    case GroupCall::Verb::kPropose:
      return Write(fiber, call, deadline);
    case GroupCall::Verb::kAwaitApplied: {
      ASSIGN_OR_RETURN(const uint64_t applied, group_.AwaitApplied(fiber, call.index, deadline));
      return Pack(applied);
    }
    case GroupCall::Verb::kFindKey: {
      RETURN_IF_ERROR(group_.CatchUp(fiber, deadline));
      ASSIGN_OR_RETURN(const bool is_known,
                       IsKeyKnown(fiber, group_, call.key.value_or(replica::CallKey())));
      return is_known ? "1" : "";
    }
    case GroupCall::Verb::kRaiseVersion:
      RETURN_IF_ERROR(RaiseVersion(fiber, static_cast<uint32_t>(call.index), deadline));
      return "";
  }
  return absl::UnimplementedError("this member does not know that request; upgrade it");
}

absl::Status LocalGroup::Start(Fiber& fiber, MonoTime deadline) {
  if (is_started_) return absl::OkStatus();
  // No older program has slots, so this shuts nobody out.
  if (handlers_.slots().count > 0)
    RETURN_IF_ERROR(client().EnsureAgreed(fiber, kCheckedValuesVersion, deadline));
  ASSIGN_OR_RETURN(
      const std::string has_started,
      group_.QueryLocally(fiber, internal::EncodeRequest(kStartedQuery, ""), deadline));
  // As upkeep, or a recovered cluster would seem to have clients' writes that its origin lacks.
  if (has_started.empty()) {
    const auto started = client().Propose(fiber, internal::EncodeRequest(kStartCommand, ""),
                                          deadline, machine::Purpose::kUpkeep);
    RETURN_IF_ERROR(started.status());
    // A later call tries again. An error would keep out the step that ends the pause.
    if (IsPausedResult(*started)) return absl::OkStatus();
  }
  is_started_ = true;
  return absl::OkStatus();
}

// A new group gets its version, and so its migrations, with its first proposal.
absl::Status LocalGroup::SetFirstVersion(Fiber& fiber, MonoTime deadline) {
  if (handlers_.version() == 1 || handlers_.slots().count > 0) return absl::OkStatus();
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status, client().Status(fiber, deadline));
  if (status.machine_version > 1) return absl::OkStatus();
  return client().ChangeMembers(fiber, {}, deadline).status();
}

absl::StatusOr<std::string> LocalGroup::Read(Fiber& fiber, GroupCall call, MonoTime deadline) {
  if (call.staleness_ns == 0 && !call.is_of_client) {
    RETURN_IF_ERROR(replica::CatchUpWithOwnSide(fiber, client(), deadline));
  } else if (call.staleness_ns) {
    RETURN_IF_ERROR(client().CatchUp(fiber, deadline, Duration(*call.staleness_ns)));
  }
  if (call.is_of_client) {
    RETURN_IF_ERROR(replica::AwaitFirstState(fiber, client(), deadline));
    if (!is_version_set_) {
      const absl::Status set = SetFirstVersion(fiber, deadline);
      is_version_set_ = set.ok() || set == replica::StandbyError();
    }
    RETURN_IF_ERROR(Start(fiber, deadline));
  }
  return client().Query(fiber, std::move(call.bytes), replica::Consistency::kSerializable,
                        deadline);
}

absl::Status LocalGroup::RaiseVersion(Fiber& fiber, uint32_t version, MonoTime deadline) {
  RETURN_IF_ERROR(Start(fiber, deadline));
  return client().Ask(
      fiber, deadline, [version, deadline](Fiber& own, replica::Replica& replica) -> absl::Status {
        // A slot adopts the main group's protocol here, which its trial has assumed.
        RETURN_IF_ERROR(replica.AwaitFounding(own, deadline));
        return replica.ProposeAgreement(own, replica::EncodeMachineVersion(version), deadline);
      });
}

absl::StatusOr<std::string> LocalGroup::Write(Fiber& fiber, const GroupCall& call,
                                              MonoTime deadline) {
  const MonoTime begun = fiber.now();
  for (bool is_paused = false;;) {
    const bool is_held = fiber.now() < held_until_ && !call.bytes.starts_with(kUpgradeCommand) &&
                         !call.bytes.starts_with(kTypesCommand);
    if (!is_paused && !is_held) {
      ++open_writes_;
      const absl::Cleanup close = [this] { --open_writes_; };
      ASSIGN_OR_RETURN(std::string result, WriteOnce(fiber, call, deadline));
      if (!IsPausedResult(result)) return result;
      marks::Reach({"service.command_paused"});
    }
    const Duration pause =
        std::clamp((fiber.now() - begun) / 4, kShortestPauseLook, kLongestPauseLook);
    if (fiber.now() + pause + kPausedAnswerMargin >= deadline) return PausedError();
    fiber.SleepFor(pause);
    is_paused = StaleUpgradeState(fiber).value_or(UpgradeState()).pause.is_on();
  }
}

bool LocalGroup::AwaitHeld(Fiber& fiber, MonoTime deadline) const {
  while (open_writes_ > 0 && fiber.now() < std::min(deadline, held_until_))
    fiber.SleepFor(kShortestPauseLook);
  return open_writes_ == 0;
}

std::optional<UpgradeState> LocalGroup::StaleUpgradeState(Fiber& fiber) {
  const auto result = QueryStale(fiber, kUpgradeQuery, "", fiber.now() + replica::kLocalTimeout);
  auto state = Request<UpgradeState>::Decode(result.value_or(""));
  return state.ok() ? std::optional(*std::move(state)) : std::nullopt;
}

absl::StatusOr<std::string> LocalGroup::WriteOnce(Fiber& fiber, const GroupCall& call,
                                                  MonoTime deadline) {
  if (handlers_.slots().count > 0) RETURN_IF_ERROR(Start(fiber, deadline));
  if (call.is_upkeep) {
    // GroupClient lets upkeep through, but inboxes must pause as timers do.
    if (replica::GivesWay(fiber, client())) return replica::GivingWayError();
    return client().Propose(fiber, call.bytes, deadline, machine::Purpose::kUpkeep);
  }
  // Only a port proposes a postponed command again.
  if (!call.is_of_client && !call.key) return client().Propose(fiber, call.bytes, deadline);
  if (call.is_of_client) RETURN_IF_ERROR(quota_.Check(fiber, call.bytes, call.key, deadline));
  return replica::ProposeWithKey(fiber, client(), call.key, call.bytes,
                                 call.may_wait ? kWaitingPrefix : kPausedPrefix, deadline);
}

std::optional<replica::ReplicaStatus> LocalGroup::LeaderStatus(Fiber& fiber) {
  auto status = client().Status(fiber, fiber.now() + replica::kLocalTimeout);
  if (!status.ok() || status->role != raft::Role::kLeader) return std::nullopt;
  return *std::move(status);
}

}  // namespace lockstep::service
