#include "kv/standby/standby_group.h"

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/node/group_client.h"
#include "framework/node/timeouts.h"
#include "kv/state/auth/auth_actor.h"

namespace lockstep::kv {
namespace {

constexpr Duration kStandbyQueryTimeout = Seconds(900);

absl::StatusOr<std::string> BodyOfOutcome(const absl::StatusOr<std::string>& bytes) {
  RETURN_IF_ERROR(bytes.status());
  ASSIGN_OR_RETURN(const Outcome outcome, DecodeOutcome(*bytes));
  if (outcome.ok()) return std::string(outcome.body);
  return absl::Status(static_cast<absl::StatusCode>(outcome.code), std::string(outcome.body));
}

// The codes of the group's own failures must not pass for verdicts on etcd.
absl::StatusOr<std::string> OrUnavailable(absl::StatusOr<std::string> answer) {
  if (answer.ok()) return answer;
  return absl::UnavailableError(absl::StrCat("the standby: ", answer.status().message()));
}

}  // namespace

std::string EncodeStandbyStep(const StandbyStep& step) {
  return EncodeCommandFor(Actor::Node(), CommandKind::kStandbyStep, step.SerializeAsString());
}

std::string EncodeStandbyStateQuery() {
  return EncodeCommandFor(Actor::Node(), CommandKind::kStandbyState, "");
}

absl::StatusOr<StandbyState> DecodeStandbyState(const absl::StatusOr<std::string>& outcome) {
  ASSIGN_OR_RETURN(const std::string body, BodyOfOutcome(outcome));
  StandbyState state;
  if (state.ParseFromString(body)) return state;
  return absl::InternalError("the state of the standby is malformed");
}

StandbyLeases EncodeStandbyLeases(const LeaseTtlMap& ttls) {
  StandbyLeases leases;
  for (const auto& [id, ttl] : ttls) {
    leases.add_ids(id);
    leases.add_ttls(ttl);
  }
  return leases;
}

absl::Status StandbyGroup::Propose(Fiber& fiber, StandbyStep step) {
  turn_.Acquire(fiber);
  const absl::Cleanup release = [this] { turn_.Release(); };
  const size_t part_bytes = 2 * kStandbyStepBytes();
  if (step.has_claim() || step.ByteSizeLong() <= part_bytes) return ProposeEntry(fiber, step);
  marks::Reach({"standby.step_in_parts"});
  const std::string whole = step.SerializeAsString();
  for (size_t at = 0; at < whole.size(); at += part_bytes) {
    StandbyStep::Part& part = *step.mutable_part();
    part.set_index(static_cast<uint32_t>(at / part_bytes));
    part.set_bytes(whole.substr(at, part_bytes));
    part.set_is_last(at + part_bytes >= whole.size());
    RETURN_IF_ERROR(ProposeEntry(fiber, step));
  }
  return absl::OkStatus();
}

absl::Status StandbyGroup::ProposeEntry(Fiber& fiber, StandbyStep& step) {
  step.set_epoch(epoch_);
  ASSIGN_OR_RETURN(
      state_,
      DecodeStandbyState(OrUnavailable(group_.client().Propose(
          fiber, EncodeStandbyStep(step), fiber.now() + timeout_, machine::Purpose::kUpkeep))));
  if (step.has_claim()) epoch_ = state_.epoch();
  changed_.WakeAll();
  return absl::OkStatus();
}

bool StandbyGroup::AwaitRevision(Fiber& fiber, int64_t revision, MonoTime deadline) {
  while (state_.revision() < revision && changed_.Wait(fiber, deadline)) {
  }
  return state_.revision() >= revision;
}

absl::StatusOr<StandbyState> StandbyGroup::ReadState(Fiber& fiber) {
  return DecodeStandbyState(OrUnavailable(
      group_.QueryLocally(fiber, EncodeStandbyStateQuery(), fiber.now() + replica::kLocalTimeout)));
}

absl::StatusOr<std::string> StandbyGroup::Query(Fiber& fiber, CommandKind kind,
                                                const google::protobuf::MessageLite& request) {
  return OrUnavailable(BodyOfOutcome(
      group_.QueryLocally(fiber, EncodeCommandFor(Actor::Node(), kind, request.SerializeAsString()),
                          fiber.now() + kStandbyQueryTimeout)));
}

}  // namespace lockstep::kv
