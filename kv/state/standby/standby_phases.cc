#include "kv/state/standby/standby_phases.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_requests.h"
#include "kv/state/mvcc/revision_times.h"
#include "kv/state/request_checks.h"

namespace lockstep::kv {
namespace {

constexpr int64_t kCurrentLagMaxMs = 10'000;
constexpr int kRememberedFences = 32;
// As a restore does: no client of etcd has seen a revision this far ahead.
constexpr int64_t kForcedPromotionBump = 1'000'000'000;

constexpr Refusal kOldEpoch{GrpcCode::kUnavailable,
                            "another member follows etcd now, or an operator has intervened"};
constexpr Refusal kWrongPhase{GrpcCode::kUnavailable, "the standby is in another phase now"};
constexpr Refusal kBadStep{GrpcCode::kInvalidArgument,
                           "etcd's data is malformed or out of order, or a value exceeds 16 MiB"};
constexpr Refusal kIsNoStandby{GrpcCode::kFailedPrecondition,
                               "this cluster is no standby of etcd. A standby starts with empty "
                               "data directories and --standby-of"};
constexpr Refusal kIsPromoted{GrpcCode::kFailedPrecondition, "the standby is promoted already"};
constexpr Refusal kOtherSource{GrpcCode::kFailedPrecondition,
                               "the standby does not follow that URL: name one of --standby-of"};
constexpr Refusal kNotCurrent{GrpcCode::kFailedPrecondition,
                              "the standby is not current. If etcd is lost, pass --force"};
constexpr Refusal kHasStopped{GrpcCode::kFailedPrecondition, "the standby has stopped"};
constexpr Refusal kHasAlarm{
    GrpcCode::kFailedPrecondition,
    "the standby has an alarm, so it would refuse writes: see `lockstep doctor`"};
constexpr Refusal kStillLoading{GrpcCode::kFailedPrecondition,
                                "the standby has not loaded all of etcd's snapshot"};
constexpr Refusal kEtcdAnswers{GrpcCode::kFailedPrecondition,
                               "etcd has answered in the last 10 s, or the standby has not asked "
                               "it for that long. Leave out --force, or stop etcd and wait"};
constexpr Refusal kFenceTooOld{GrpcCode::kDeadlineExceeded,
                               "the switch has taken more than 120 s since the fence"};

bool IsNeverWritten(const Head& head, const AuthHead& auth) {
  return head == Head() && auth == AuthHead();
}

bool NamesSource(const std::string& named, const std::string& source) {
  const auto urls_of = [](const std::string& list) {
    std::vector<absl::string_view> urls = absl::StrSplit(list, ',');
    for (absl::string_view& url : urls) url = absl::StripSuffix(url, "/");
    return urls;
  };
  const std::vector<absl::string_view> followed = urls_of(source);
  return std::ranges::any_of(
      urls_of(named), [&](absl::string_view url) { return std::ranges::contains(followed, url); });
}

bool AcceptsStaleAnswer(CommandKind kind, std::string_view body) {
  const auto size = static_cast<int>(body.size());
  if (kind == CommandKind::kTxn) {
    etcdserverpb::TxnRequest txn;
    return txn.ParseFromArray(body.data(), size) && IsSerializable(txn);
  }
  etcdserverpb::RangeRequest range;
  return range.ParseFromArray(body.data(), size) && range.serializable();
}

bool IsServedByStandby(std::string_view query, bool is_loaded) {
  using enum CommandKind;
  switch (const auto kind = static_cast<CommandKind>(query.front())) {
    case kState:
    case kAlarms:
    case kAuthFacts:
    case kHashReports:
    case kStandbyState:
      return true;
    // Their caches and comparisons need whole revisions.
    case kHashKv:
    case kHashPart:
    case kKeyCount:
    case kStoredBytes:
    case kStandbyDigest:
      return is_loaded;
    case kRange:
    case kRangePart:
    case kTxn:
      return is_loaded && AcceptsStaleAnswer(kind, query.substr(1));
    default:
      return false;
  }
}

std::string AnswerWithState(StandbyState state, const Head& head, const AuthHead& auth) {
  state.set_revision(head.revision);
  state.set_compacted(head.compacted);
  state.set_is_auth_enabled(auth.is_on);
  state.set_auth_revision(auth.revision);
  return EncodeResponse(state);
}

Verdict UnlessSound(bool is_sound) { return is_sound ? nullptr : &kBadStep; }
absl::StatusOr<Verdict> UnlessSound(const absl::StatusOr<bool>& is_sound) {
  RETURN_IF_ERROR(is_sound.status());
  return UnlessSound(*is_sound);
}

}  // namespace

bool IsStandbyCurrent(const StandbyState& state, int64_t now_ms) {
  return (state.phase() == StandbyState::FOLLOWING || state.phase() == StandbyState::SWITCHING) &&
         state.problem_code() == 0 && state.verified_revision() > 0 &&
         state.until_ms() >= now_ms - kCurrentLagMaxMs;
}

absl::Status StandbyPhases::Load(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(state_, ReadStandbyState(fiber, view));
  has_serving_view_ = false;
  return absl::OkStatus();
}

Verdict StandbyPhases::RefusalOfCommand(std::string_view command) const {
  using enum CommandKind;
  if (!is_standby() || command.empty()) return nullptr;
  const auto kind = static_cast<CommandKind>(command.front());
  const bool is_login = kind == kAuth && command.size() > 1 &&
                        static_cast<AuthOp>(command[1]) == AuthOp::kMakeTokenKey;
  const bool is_upkeep =
      kind == kStandbyStep || kind == kSweep || kind == kAlarm || kind == kHashReport;
  return is_login || is_upkeep ? nullptr : &kIsStandby;
}

absl::StatusOr<Verdict> StandbyPhases::RefusalOfQuery(Fiber& fiber, std::string_view query,
                                                      const machine::StoreView& view) {
  if (has_serving_view_ || (state_.phase() == StandbyState::NONE && !awaits_etcd_)) return nullptr;
  // `state_` may be ahead of the view, which may then lack etcd's last revisions.
  ASSIGN_OR_RETURN(const StandbyState seen, ReadStandbyState(fiber, view));
  bool serves = seen.phase() == StandbyState::PROMOTED;
  if (seen.phase() == StandbyState::NONE) {
    ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
    ASSIGN_OR_RETURN(const AuthHead auth, ReadAuthHead(fiber, view));
    serves = !IsNeverWritten(head, auth);
  }
  has_serving_view_ |= serves;
  const bool is_loaded = seen.phase() > StandbyState::LOADING;
  return serves || IsServedByStandby(query, is_loaded) ? nullptr : &kIsStandby;
}

absl::StatusOr<std::string> StandbyPhases::Query(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(StandbyState state, ReadStandbyState(fiber, view));
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  ASSIGN_OR_RETURN(const AuthHead auth, ReadAuthHead(fiber, view));
  return AnswerWithState(std::move(state), head, auth);
}

absl::StatusOr<std::string> StandbyPhases::Apply(Fiber& fiber, std::string_view body,
                                                 machine::StoreTransaction& store,
                                                 const machine::ApplyContext& context) {
  StandbyStep step;
  if (context.protocol_version() < kEtcdStandbyVersion ||
      !step.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return EncodeRefusal(kUnknownCommand);
  if (state_.phase() == StandbyState::PROMOTED) return EncodeRefusal(kIsPromoted);
  if (state_.phase() == StandbyState::NONE && !step.has_claim()) return EncodeRefusal(kIsNoStandby);
  const bool needs_epoch = step.step_case() > StandbyStep::kForce;
  if (needs_epoch && step.epoch() != state_.epoch()) return EncodeRefusal(kOldEpoch);
  if (step.has_part() && step.part().index() != state_.parts()) return EncodeRefusal(kBadStep);

  const std::string before = state_.SerializeAsString();
  ASSIGN_OR_RETURN(const bool is_whole, JoinParts(fiber, step, store));
  Applied applied{step, store, RevisionTimeOf(context)};
  // The leader sends these steps only for an answer of etcd.
  if (needs_epoch) state_.set_answered_ms(applied.now_ms);
  Verdict verdict = nullptr;
  if (is_whole) {
    ASSIGN_OR_RETURN(verdict, Dispatch(fiber, applied));
  }
  if (state_.SerializeAsString() != before) WriteStandbyState(state_, store);
  if (verdict != nullptr) return EncodeRefusal(*verdict);
  CHECK_LE(copy_.head.compacted, copy_.head.revision);
  // No tick has come, so every lease gets its full time at the promotion.
  CHECK(!copy_.lessor.leases().FirstEnd().has_value());
  StandbyState answer = state_;
  answer.set_has_more(applied.has_more);
  answer.set_has_users_or_roles(!copy_.auth.users().empty() || !copy_.auth.roles().empty());
  return AnswerWithState(std::move(answer), copy_.head, copy_.auth.head());
}

absl::StatusOr<bool> StandbyPhases::JoinParts(Fiber& fiber, StandbyStep& step,
                                              machine::StoreTransaction& store) {
  if (!step.has_part()) return true;
  if (!step.part().is_last()) {
    store.Put(machine::Column::kPrimary, StandbyPartKey(state_.parts()), step.part().bytes());
    state_.set_parts(state_.parts() + 1);
    return false;
  }
  std::string whole;
  for (uint32_t index = 0; index < state_.parts(); ++index) {
    ASSIGN_OR_RETURN(const auto part,
                     store.Get(fiber, machine::Column::kPrimary, StandbyPartKey(index)));
    if (!part) return absl::DataLossError("a part of a standby's step is missing");
    whole += *part;
  }
  whole += step.part().bytes();
  DropParts(store);
  if (!step.ParseFromString(whole)) step.Clear();
  return true;
}

void StandbyPhases::DropParts(machine::StoreTransaction& store) {
  for (uint32_t index = 0; index < state_.parts(); ++index)
    store.Delete(machine::Column::kPrimary, StandbyPartKey(index));
  state_.clear_parts();
}

absl::StatusOr<Verdict> StandbyPhases::Dispatch(Fiber& fiber, Applied& applied) {
  const StandbyStep& step = applied.step;
  if (step.has_claim()) return Claim(applied);
  if (step.has_request_switch()) return RequestSwitch(applied);
  if (step.has_force()) return Force(fiber, applied);
  if (step.has_cancel_switch()) {
    if (state_.phase() == StandbyState::SWITCHING)
      EndEpoch("an operator has cancelled it", applied.store);
    return nullptr;
  }
  if (step.has_note() && step.note().is_fence_lifted()) {
    if (state_.phase() != StandbyState::SWITCHING) state_.clear_fenced_ms();
    return nullptr;
  }
  if (state_.phase() == StandbyState::STOPPED) return &kWrongPhase;
  if (step.has_users()) return UnlessSound(copy_.SetUsers(step.users(), applied.store));
  if (step.has_versions())
    return UnlessSound(copy_.AddVersions(fiber, step.versions(), state_, applied.store));
  return state_.phase() == StandbyState::LOADING ? ApplyLoadStep(fiber, applied)
                                                 : ApplyFollowingStep(fiber, applied);
}

absl::StatusOr<Verdict> StandbyPhases::ApplyLoadStep(Fiber& fiber, Applied& applied) {
  const StandbyStep& step = applied.step;
  switch (step.step_case()) {
    case StandbyStep::kWipe: {
      ASSIGN_OR_RETURN(applied.has_more, copy_.Wipe(fiber, applied.store));
      state_.clear_loaded_compaction();
      state_.clear_bump_revision();
      return nullptr;
    }
    case StandbyStep::kBeginLoad:
      if (copy_.head != Head() || step.begin_load().compacted() > kRevisionMax) return &kBadStep;
      state_.set_source_cluster(step.begin_load().source_cluster());
      state_.set_loaded_compaction(step.begin_load().compacted());
      state_.clear_problem_code();
      state_.clear_problem();
      return nullptr;
    case StandbyStep::kEndLoad: {
      ASSIGN_OR_RETURN(const bool is_sound, copy_.SetLeases(fiber, step.end_load(), applied.store));
      if (!is_sound) return &kBadStep;
      copy_.CompactAt(state_.loaded_compaction(), applied.store);
      state_.set_phase(StandbyState::FOLLOWING);
      return nullptr;
    }
    default:
      return &kWrongPhase;
  }
}

absl::StatusOr<Verdict> StandbyPhases::ApplyFollowingStep(Fiber& fiber, const Applied& applied) {
  const StandbyStep& step = applied.step;
  switch (step.step_case()) {
    case StandbyStep::kLeases:
      return UnlessSound(copy_.SetLeases(fiber, step.leases(), applied.store));
    case StandbyStep::kCompact:
      if (step.compact() > copy_.head.revision) return &kFutureRevision;
      copy_.CompactAt(step.compact(), applied.store);
      return nullptr;
    case StandbyStep::kNote:
      if (step.note().verified_revision() > 0)
        state_.set_verified_revision(step.note().verified_revision());
      if (step.note().lag_ms() > 0) state_.set_until_ms(applied.now_ms - step.note().lag_ms());
      if (step.note().ends_problem()) {
        state_.clear_problem_code();
        state_.clear_problem();
      }
      return nullptr;
    case StandbyStep::kStop:
      EndEpoch(step.stop().text(), applied.store);
      state_.set_phase(StandbyState::STOPPED);
      state_.set_problem_code(step.stop().code());
      state_.set_problem(step.stop().text());
      return nullptr;
    case StandbyStep::kFence:
      if (state_.phase() != StandbyState::SWITCHING) return &kWrongPhase;
      state_.set_fenced_ms(applied.now_ms);
      if (state_.fences_size() >= kRememberedFences)
        state_.mutable_fences()->erase(state_.fences().begin());
      state_.add_fences(step.fence());
      return nullptr;
    case StandbyStep::kPromote:
      if (state_.phase() != StandbyState::SWITCHING) return &kWrongPhase;
      if (applied.now_ms - state_.fenced_ms() > kFencedTimeMax / Milliseconds(1))
        return &kFenceTooOld;
      if (step.promote() != copy_.head.revision) return &kBadStep;
      state_.set_is_lossless(true);
      return Promote(fiber, applied);
    default:
      return &kWrongPhase;
  }
}

Verdict StandbyPhases::Claim(const Applied& applied) {
  const StandbyStep::Claim& claim = applied.step.claim();
  if (claim.source().empty()) return &kBadStep;
  if (state_.phase() == StandbyState::NONE) {
    if (!IsNeverWritten(copy_.head, copy_.auth.head())) return &kIsNoStandby;
    state_.set_phase(StandbyState::LOADING);
  }
  // A switch does not resume by itself: the operator may have gone back to etcd meanwhile.
  const std::string& problem = claim.problem().text();
  EndEpoch(problem.empty() ? "the standby's leader has changed" : problem, applied.store);
  state_.set_source(claim.source());
  state_.set_answered_ms(applied.now_ms - std::max<int64_t>(claim.silent_ms(), 0));
  // This state was restored. The original may have been promoted behind its last fence.
  if (copy_.head.gap != RevisionGap()) {
    state_.clear_fences();
    state_.clear_fenced_ms();
  }
  if (state_.phase() == StandbyState::STOPPED || claim.problem().code() == 0) return nullptr;
  state_.set_problem_code(claim.problem().code());
  state_.set_problem(problem);
  return nullptr;
}

void StandbyPhases::EndEpoch(const std::string& why, machine::StoreTransaction& store) {
  state_.set_epoch(state_.epoch() + 1);
  DropParts(store);
  if (state_.phase() != StandbyState::SWITCHING) return;
  state_.set_phase(StandbyState::FOLLOWING);
  state_.set_failure(why);
}

Verdict StandbyPhases::RequestSwitch(const Applied& applied) {
  if (!NamesSource(applied.step.request_switch(), state_.source())) return &kOtherSource;
  if (state_.phase() == StandbyState::SWITCHING) return nullptr;
  if (state_.phase() == StandbyState::LOADING) return &kStillLoading;
  if (state_.phase() == StandbyState::STOPPED) return &kHasStopped;
  if (!IsStandbyCurrent(state_, applied.now_ms) || state_.fenced_ms() != 0) return &kNotCurrent;
  // Clients could not write after the switch.
  if (alarms_.Refusal(CommandKind::kPut, /*puts=*/true) != nullptr) return &kHasAlarm;
  state_.set_phase(StandbyState::SWITCHING);
  state_.clear_failure();
  return nullptr;
}

absl::StatusOr<Verdict> StandbyPhases::Force(Fiber& fiber, const Applied& applied) {
  if (!NamesSource(applied.step.force(), state_.source())) return &kOtherSource;
  if (state_.phase() == StandbyState::LOADING) return &kStillLoading;
  if (state_.answered_ms() >= applied.now_ms - kCurrentLagMaxMs) return &kEtcdAnswers;
  copy_.CompactAt(copy_.head.revision + kForcedPromotionBump, applied.store);
  return Promote(fiber, applied);
}

absl::StatusOr<Verdict> StandbyPhases::Promote(Fiber& fiber, const Applied& applied) {
  DropParts(applied.store);
  state_.set_phase(StandbyState::PROMOTED);
  // This starts the leases' clock.
  RETURN_IF_ERROR(copy_.lessor.Load(fiber, applied.store));
  return nullptr;
}

}  // namespace lockstep::kv
