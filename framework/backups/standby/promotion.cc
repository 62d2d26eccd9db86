#include "framework/backups/standby/promotion.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/log/segment_cursor.h"
#include "framework/backups/standby/primary_archive.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {
namespace {

using enum SwitchFileName::Kind;

constexpr Duration kEndLookPause = Milliseconds(100);

std::string DescribeMissingEnd(const SwitchListing& listing, const SwitchId& id) {
  const auto fenced = std::ranges::count(listing.Of(kFenced), id, &SwitchFileName::id);
  if (fenced == 0) return "no member of the primary has seen the request";
  return absl::StrCat(fenced,
                      fenced == 1 ? " member of the primary has" : " members of the primary have",
                      " stopped serving, but its archive is not complete. Every member must run "
                      "and reach the target; the leader logs the cause as standby.switch_waits");
}

}  // namespace

// The members ignore files with another key, and StoreSwitchFile would replace the good ones.
absl::Status Switch::CheckKey(Fiber& fiber, const SwitchId& request) {
  absl::Status read = ReadSwitchFile(fiber, target_, key_, {request, kRequest}).status();
  if (!absl::IsFailedPrecondition(read)) return absl::IsDataLoss(read) ? absl::OkStatus() : read;
  // A damaged beginning looks like another key, and so does a request from before a change of keys.
  ASSIGN_OR_RETURN(const ArchiveListing listing, ArchiveListing::Read(fiber, target_, ""));
  for (const BackupLink& link : listing.links() | std::views::reverse) {
    if (link.branch.history != history_ || !listing.verified_backups().contains(link.backup))
      continue;
    ASSIGN_OR_RETURN(auto file, target_.Open(fiber, link.backup));
    return ReadBackup(fiber, std::move(file), link.backup, key_).status();
  }
  return read;
}

absl::StatusOr<SwitchId> Switch::Request(Fiber& fiber, uint64_t standby, WallTime applied) {
  ASSIGN_OR_RETURN(const SwitchListing listing, SwitchListing::Read(fiber, target_, history_));
  const std::vector<SwitchId> open = listing.OpenRequests();
  for (const SwitchId& other : open) {
    if (other.standby == standby) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("the standby ", absl::Hex(other.standby),
                     listing.Find(other, kPromotion)
                         ? " was promoted instead"
                         : " is being promoted: finish that, or pass --cancel first"));
  }
  // Reading the end also proves the target, before the primary stops.
  RETURN_IF_ERROR(open.empty() ? ReadEnd(fiber, applied).status() : CheckKey(fiber, open.front()));
  SwitchId id{history_, standby, std::max<uint64_t>(1, random_.Draw("standby.switch"))};
  for (const SwitchId& earlier : open) {
    if (earlier == open.front() || listing.Find(earlier, kDecision)) id = earlier;
  }
  RETURN_IF_ERROR(StoreSwitchFile(fiber, target_, key_, random_, {id, kRequest}));
  ASSIGN_OR_RETURN(const bool has_bell, HasSwitchBell(fiber, target_, history_));
  if (!has_bell) RETURN_IF_ERROR(StoreMarker(fiber, target_, random_, SwitchBellName(history_)));
  return id;
}

absl::StatusOr<Cut> Switch::AwaitEnd(Fiber& fiber, const SwitchId& id, MonoTime deadline) {
  for (;; fiber.SleepFor(kEndLookPause)) {
    const absl::StatusOr<SwitchListing> listing = SwitchListing::Read(fiber, target_, history_);
    absl::Status missing = listing.status();
    if (listing.ok()) {
      if (!std::ranges::contains(listing->OpenRequests(), id))
        return absl::AbortedError("another command has cancelled the switch");
      missing = absl::UnavailableError(DescribeMissingEnd(*listing, id));
      for (const SwitchFileName::Kind kind : {kPromotion, kEnd}) {
        const std::optional<SwitchFileName> file = listing->Find(id, kind);
        if (!file) continue;
        absl::StatusOr<Cut> cut = ReadSwitchFile(fiber, target_, key_, *file);
        if (cut.ok()) return cut;
        missing = cut.status();
      }
    }
    if (fiber.now() >= deadline) return absl::DeadlineExceededError(missing.message());
  }
}

absl::StatusOr<Cut> Switch::ReadEnd(Fiber& fiber, WallTime applied) {
  ASSIGN_OR_RETURN(std::vector<std::string> names, target_.List(fiber, ""));
  for (const SwitchFileName& promotion : SwitchListing(names, history_).Of(kPromotion)) {
    absl::StatusOr<Cut> cut = ReadSwitchFile(fiber, target_, key_, promotion);
    if (!absl::IsDataLoss(cut.status())) return cut;
    std::erase(names, promotion.ToString());
  }
  ASSIGN_OR_RETURN(const RestorePlan plan,
                   PlanEndOfPrimary(fiber, target_, key_, std::move(names)));
  const BranchId& branch = plan.timeline.newest().id;
  if (branch.history != history_) {
    return absl::FailedPreconditionError(
        "the standby follows another cluster than the one that archives here: name the target of "
        "its --standby-of");
  }
  const auto is_needed = [&](uint64_t sequence) {
    const auto files = plan.listing.FilesWith(plan.timeline.BranchAt(sequence)->id, sequence);
    return files.back()->until > applied;
  };
  uint64_t first = plan.timeline.last() + 1;
  while (first - 1 > plan.range.link.sequence && is_needed(first - 1)) --first;
  SegmentCursor cursor(target_, key_, plan.listing, plan.timeline);
  for (uint64_t sequence = first; sequence <= plan.timeline.last(); ++sequence) {
    const absl::Status read = cursor.Read(fiber, sequence).status();
    if (!read.ok()) return plan.RefuseSegment(fiber, target_, key_, sequence, read);
  }
  return Cut{{branch, plan.timeline.last()}};
}

absl::StatusOr<Cut> Switch::Promote(Fiber& fiber, const SwitchId& id, const Cut& cut) {
  // The target has no locks. But of two commands that each write and then list, one sees the
  // other's file. And a member that sees a later cancellation also sees this decision.
  const SwitchFileName decision{id, kDecision};
  RETURN_IF_ERROR(StoreSwitchFile(fiber, target_, key_, random_, decision));
  ASSIGN_OR_RETURN(const SwitchListing listing, SwitchListing::Read(fiber, target_, history_));
  const bool is_contested = listing.Find(id, kCancel) || listing.Of(kDecision).size() > 1;
  if (is_contested && !listing.Find(id, kPromotion)) {
    marks::Reach({"standby.promotion_contested"});
    RETURN_IF_ERROR(target_.Remove(fiber, decision.ToString()));
    return absl::AbortedError("another command has cancelled the switch, or promotes a standby");
  }
  const SwitchFileName promotion{id, kPromotion};
  RETURN_IF_ERROR(StoreSwitchFile(fiber, target_, key_, random_, promotion, cut));
  return ReadSwitchFile(fiber, target_, key_, promotion);
}

absl::Status Switch::Cancel(Fiber& fiber) {
  const auto check_is_undecided = [](const SwitchListing& listing) {
    if (!listing.Of(kPromotion).empty())
      return absl::FailedPreconditionError("the standby is promoted already");
    const std::vector<SwitchFileName> decisions = listing.Of(kDecision);
    if (decisions.empty()) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        "a command has decided to promote the standby: run it again. If that cannot be, and no "
        "such command is running, delete ",
        decisions.front().ToString(), " in the target and cancel again"));
  };
  ASSIGN_OR_RETURN(const SwitchListing before, SwitchListing::Read(fiber, target_, history_));
  RETURN_IF_ERROR(check_is_undecided(before));
  const std::vector<SwitchFileName> requests = before.Of(kRequest);
  if (requests.empty()) return absl::NotFoundError("no switch to a standby was begun here");
  RETURN_IF_ERROR(CheckKey(fiber, requests.back().id));
  for (const SwitchFileName& request : requests)
    RETURN_IF_ERROR(StoreSwitchFile(fiber, target_, key_, random_, {request.id, kCancel}));
  ASSIGN_OR_RETURN(const SwitchListing after, SwitchListing::Read(fiber, target_, history_));
  RETURN_IF_ERROR(check_is_undecided(after));
  // A bell that stays only costs the members a listing each second.
  if (after.OpenRequests().empty()) target_.Remove(fiber, SwitchBellName(history_)).IgnoreError();
  return absl::OkStatus();
}

absl::Status CancelSwitches(Fiber& fiber, Target& target, const Key& key, runtime::Random& random) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, target.List(fiber, kSwitchFilePrefix));
  std::set<uint64_t> histories;
  for (const std::string& name : names) {
    if (const auto file = SwitchFileName::Parse(name)) histories.insert(file->id.history);
  }
  absl::Status result = absl::NotFoundError("no switch to a standby was begun here");
  for (const uint64_t history : histories) {
    if (SwitchListing(names, history).Of(kPromotion).empty()) {
      RETURN_IF_ERROR(Switch(target, key, random, history).Cancel(fiber));
      result = absl::OkStatus();
    } else if (!result.ok()) {
      result = absl::FailedPreconditionError("the standby is promoted already");
    }
  }
  return result;
}

}  // namespace lockstep::backups
