#include "framework/backups/standby/fence_watch.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/log/archiver.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/machine/history.h"
#include "framework/node/main_group_news.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/public_id.h"
#include "framework/node/safety/rival_watch.h"
#include "framework/node/timeouts.h"
#include "framework/raft/configuration.h"

namespace lockstep::backups {
namespace {

using SwitchKind = SwitchFileName::Kind;

constexpr Duration kFenceLookPause = Seconds(1);
// Clients wait while a request is open.
constexpr Duration kOpenRequestPause = Milliseconds(100);
// An operator who has walked away must not cause ten listings a second.
constexpr Duration kHurriedLookTime = Seconds(60);
constexpr Duration kFenceStepTimeout = Seconds(5);
// Less than clients' usual timeouts, because no write may fail for a target that is away.
constexpr Duration kFirstLookTimeout = Seconds(2);
constexpr Duration kHistoryLookPause = Milliseconds(20);

replica::Rivalry FindingOf(const SwitchId& request) {
  replica::Rivalry finding;
  finding.rival = request.nonce;
  finding.is_superseded = finding.yields = finding.fails_health = true;
  finding.problem = absl::StrCat(
      "this cluster is fenced for a switch to its standby ", absl::Hex(request.standby),
      ", and refuses writes and linearizable reads (docs/operations/standby.md).");
  finding.choices = {
      "If the standby was promoted: send clients there, and stop these members.",
      "If not: run `lockstep standby promote` again, or with --cancel to serve here again."};
  return finding;
}

// Also from a state that has diverged. That member still passes clients' writes to other groups.
absl::StatusOr<machine::History> ReadOwnHistory(Fiber& fiber, replica::GroupClient& node) {
  return node.Ask(fiber, fiber.now() + replica::kLocalTimeout,
                  [](Fiber& own, replica::Replica& replica) {
                    return machine::ReadHistory(own, *replica.Snapshot());
                  });
}

}  // namespace

void FenceWatch::Run(Fiber& fiber) {
  AwaitHistory(fiber);
  fiber::Scope scope(fiber.scheduler());
  // A target that is away must not delay the others.
  for (const std::string& url : scheduler_.options().targets | std::views::values) {
    if (urls_.insert(url).second)
      scope.Spawn("standby.fence", [this, &url](Fiber& own) { Watch(own, url); });
  }
  const bool has_looked = has_looked_.Wait(fiber, fiber.now() + kFirstLookTimeout);
  marks::Sometimes(!has_looked, {"standby.serves_without_look"});
  replica::GroupModules::DirectoryOf(node_).public_id().EndFenceCheck();
  for (fiber::Event never;;) never.Wait(fiber);
}

// The history names the files of a switch. A new member lacks it, and so does a store that was
// never flushed, until a leader has committed the log. A new or restored cluster has none even
// then.
void FenceWatch::AwaitHistory(Fiber& fiber) {
  bool is_behind = node_.local().shard->admission().members().history() != 0;
  for (;; fiber.SleepFor(kHistoryLookPause)) {
    const auto status = node_.Status(fiber, fiber.now() + replica::kLocalTimeout);
    const auto history = ReadOwnHistory(fiber, node_);
    if (history.ok() && history->has_begun()) return;
    if (!status.ok()) continue;
    const bool is_new =
        status->last_index == raft::Index(0) ||
        !std::ranges::contains(raft::Members(status->configuration), environment_.node);
    is_behind |= is_new;
    if (!is_behind || (!is_new && status->applied >= status->last_index)) return;
  }
}

std::shared_ptr<ScheduleState> FenceWatch::ArchivingTo(const std::string& url) {
  for (const auto& state : scheduler_.Refresh(node_) | std::views::values) {
    if (state->schedule.archives_log && state->url == url) return state;
  }
  return nullptr;
}

replica::RivalWatch& FenceWatch::rivals() const { return *node_.local().news->rivals; }

void FenceWatch::Watch(Fiber& fiber, const std::string& url) {
  std::unique_ptr<Target> target;
  std::string logged;
  Seen seen = Seen::kNothingYet;
  bool is_first = true;
  for (MonoTime hurried_until = fiber.now() + kHurriedLookTime;;) {
    const absl::Status looked = Look(fiber, url, target, seen);
    if (std::exchange(is_first, false) && ++first_looks_ == urls_.size()) has_looked_.Set();
    if (seen == Seen::kNothingYet) seen = Seen::kNoRequest;
    // The next attempt reads the credentials again.
    if (!looked.ok()) target.reset();
    const bool is_open = seen == Seen::kRequest;
    // The archiver reports a target that is away.
    if (is_open && !looked.ok() && logged != looked.message()) {
      logged = std::string(looked.message());
      environment_.trace.Emit(runtime::TraceLevel::kWarning, "standby.switch_waits",
                              {{"reason", logged}});
    }
    if (!is_open) hurried_until = fiber.now() + kHurriedLookTime;
    fiber.SleepFor(is_open && fiber.now() < hurried_until ? kOpenRequestPause : kFenceLookPause);
  }
}

absl::Status FenceWatch::Look(Fiber& fiber, const std::string& url, std::unique_ptr<Target>& target,
                              Seen& seen) {
  if (node_.local().news->rivals == nullptr) return absl::OkStatus();
  const bool is_fenced = rivals().finding().is_superseded;
  // A restart may have removed the schedule, and the cancellation must still arrive.
  if (is_fenced && seen == Seen::kPromotion) return absl::OkStatus();
  // At the first look, the stored schedules may not have been read yet.
  if (!is_fenced && seen != Seen::kNothingYet && ArchivingTo(url) == nullptr)
    return absl::OkStatus();
  ASSIGN_OR_RETURN(const machine::History history, ReadOwnHistory(fiber, node_));
  if (!history.has_begun()) return absl::OkStatus();
  if (target == nullptr) {
    ASSIGN_OR_RETURN(target, scheduler_.options().open(fiber, environment_, url));
  }
  if (!is_fenced) {
    seen = Seen::kNoRequest;
    ASSIGN_OR_RETURN(const bool has_bell, HasSwitchBell(fiber, *target, history.id));
    if (!has_bell) return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const SwitchListing listing, SwitchListing::Read(fiber, *target, history.id));
  const std::vector<SwitchId> open = listing.OpenRequests();
  seen = open.empty() ? Seen::kNoRequest : Seen::kRequest;
  RETURN_IF_ERROR(ResumeIfCancelled(fiber, *target, listing));
  absl::Status failure;
  for (const SwitchId& request : open) {
    absl::Status status = Fence(fiber, *target, listing, request);
    const bool is_promoted = listing.Find(request, SwitchKind::kPromotion).has_value();
    if (status.ok()) {
      status = is_promoted ? TellOtherTargets(fiber, url, *target, request)
                           : NameEnd(fiber, url, *target, listing, request);
    }
    if (status.ok() && is_promoted) seen = Seen::kPromotion;
    failure.Update(status);
  }
  return failure;
}

// Only a cancellation ends the fence. An empty directory may be a mount that is missing.
absl::Status FenceWatch::ResumeIfCancelled(Fiber& fiber, Target& target,
                                           const SwitchListing& listing) {
  for (const SwitchFileName& cancel : listing.Of(SwitchKind::kCancel)) {
    // A decision for another request counts too, because that one may be forced.
    if (cancel.id.nonce != rivals().finding().rival || !listing.Of(SwitchKind::kDecision).empty())
      continue;
    RETURN_IF_ERROR(ReadSwitchFile(fiber, target, scheduler_.options().key, cancel).status());
    rivals().Resume(fiber, cancel.id.nonce);
    marks::Reach({"standby.member_resumed"});
    environment_.trace.Emit(runtime::TraceLevel::kInfo, "standby.switch_cancelled", {});
  }
  return absl::OkStatus();
}

absl::Status FenceWatch::Fence(Fiber& fiber, Target& target, const SwitchListing& listing,
                               const SwitchId& request) {
  const Key& key = scheduler_.options().key;
  const SwitchFileName confirmation{request, SwitchKind::kFenced, environment_.node.value()};
  const auto is_fenced_for_it = [&] {
    return rivals().finding().is_superseded && rivals().finding().rival == request.nonce;
  };
  if (listing.Has(confirmation) && is_fenced_for_it()) return absl::OkStatus();
  // Whoever lacks the key must not be able to stop the cluster.
  RETURN_IF_ERROR(ReadSwitchFile(fiber, target, key, {request, SwitchKind::kRequest}).status());
  RETURN_IF_ERROR(rivals().GiveWay(fiber, FindingOf(request), fiber.now() + kFenceStepTimeout));
  marks::Reach({"standby.member_fenced"});
  if (listing.Find(request, SwitchKind::kPromotion)) return absl::OkStatus();
  if (!is_fenced_for_it())
    return absl::FailedPreconditionError("this member gives way already: " +
                                         rivals().finding().problem);
  // An operator had deleted this member's fence, so it may have taken writes after the named end.
  for (const SwitchFileName& end : listing.Of(SwitchKind::kEnd)) {
    if (end.id == request) RETURN_IF_ERROR(target.Remove(fiber, end.ToString()));
  }
  return StoreSwitchFile(fiber, target, key, environment_.random, confirmation);
}

absl::Status FenceWatch::NameEnd(Fiber& fiber, const std::string& url, Target& target,
                                 const SwitchListing& listing, const SwitchId& request) {
  const std::shared_ptr<ScheduleState> schedule = ArchivingTo(url);
  const std::shared_ptr<Archiver> archiver = schedule != nullptr ? schedule->archiver : nullptr;
  if (archiver == nullptr || listing.Find(request, SwitchKind::kEnd)) return absl::OkStatus();
  const MonoTime deadline = fiber.now() + kFenceStepTimeout;
  const auto read_members = [deadline](Fiber& serving, replica::Replica& replica)
      -> absl::StatusOr<std::shared_ptr<const replica::MemberList>> {
    RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
    return replica.members();
  };
  ASSIGN_OR_RETURN(const auto list, node_.Ask(fiber, deadline, read_members));
  // Any member can pass a client's write to the leader.
  for (const replica::Member& member : list->members) {
    if (member.id == environment_.node ||
        listing.Has({request, SwitchKind::kFenced, member.id.value()}))
      continue;
    return absl::UnavailableError(absl::StrCat("member ", absl::Hex(member.id.value()), " (",
                                               member.name, ") has not confirmed the fence"));
  }
  ASSIGN_OR_RETURN(const SegmentId last, archiver->Flush(fiber, deadline));
  const SwitchFileName name{request, SwitchKind::kEnd, environment_.random.Draw("standby.end")};
  absl::Status stored = StoreSwitchFile(fiber, target, scheduler_.options().key,
                                        environment_.random, name, {last, true});
  if (IsUnreadable(stored)) target.Remove(fiber, name.ToString()).IgnoreError();
  return stored;
}

// Their standbys would go on following a cluster that no longer serves.
absl::Status FenceWatch::TellOtherTargets(Fiber& fiber, const std::string& url, Target& target,
                                          const SwitchId& promoted) {
  const Key& key = scheduler_.options().key;
  for (const std::string& other : urls_) {
    if (other == url || ArchivingTo(other) == nullptr) continue;
    ASSIGN_OR_RETURN(const Cut cut,
                     ReadSwitchFile(fiber, target, key, {promoted, SwitchKind::kPromotion}));
    ASSIGN_OR_RETURN(const auto there, scheduler_.options().open(fiber, environment_, other));
    for (const SwitchKind kind :
         {SwitchKind::kDecision, SwitchKind::kPromotion, SwitchKind::kRequest})
      RETURN_IF_ERROR(
          StoreSwitchFile(fiber, *there, key, environment_.random, {promoted, kind}, cut));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::backups
