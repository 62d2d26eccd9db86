#include "framework/backups/standby/standby.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/standby/archive_follower.h"
#include "framework/backups/standby/primary_archive.h"
#include "framework/base/checksum.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {
namespace {

using Phase = StandbyStatus::Phase;

// Clients wait from the promotion until the members have seen it.
constexpr Duration kPromotionLookPause = Milliseconds(250);
constexpr Duration kBranchLookPause = Milliseconds(500);
// Only a whole listing shows a new leader's branch, or a second cluster.
constexpr Duration kQuietGoalPause = Seconds(2);
constexpr Duration kGoalPausePerFile = Milliseconds(2);
constexpr Duration kBusyGoalPause = Seconds(60);
constexpr Duration kLagMax = Seconds(5);
// Even an idle primary writes a segment every 30 s.
constexpr Duration kSilenceMax = Seconds(100);
constexpr Duration kAttemptPauseMin = Seconds(1);
constexpr Duration kAttemptPauseMax = Seconds(30);

constexpr char kAfterPromotionAdvice[] =
    ". If other members have taken over, replace this one there as one that has lost its disk. If "
    "not, use `lockstep backup restore --at latest`";

// Whether another attempt with the same backup would end the same way.
bool WouldRecur(const absl::Status& failure) {
  return absl::IsAborted(failure) || absl::IsDataLoss(failure) || absl::IsInternal(failure) ||
         absl::IsFailedPrecondition(failure) || absl::IsAlreadyExists(failure);
}

}  // namespace

Standby::Standby(Parts parts) : parts_(std::move(parts)), current_at_(now()) {
  status_.history = parts_.followed;
}

StandbyStatus Standby::status() const {
  StandbyStatus status = status_;
  status.lag = now() - current_at_;
  if (status.has_archive && status.problem.ok() && status.lag > kLagMax + 2 * goal_pause_)
    status.problem = absl::OutOfRangeError("it is behind the archive");
  status.has_archive &= status.problem.ok();
  status.is_silent = status.has_archive && now() - heard_at_ > kSilenceMax;
  return status;
}

void Standby::NoteProblem(const absl::Status& problem) {
  const bool is_news = status_.problem.code() != problem.code();
  status_.problem = problem;
  if (!is_news) return;
  if (problem.ok()) return parts_.trace.Emit(runtime::TraceLevel::kInfo, "standby.resumed", {});
  parts_.trace.Emit(runtime::TraceLevel::kError, "standby.stalled",
                    {{"reason", problem.message()}});
}

void Standby::NoteCurrent(MonoTime at, const ArchiveFollower& follower) {
  // The first segments are as old as the clocks say. Later ones need no right clock.
  if (!status_.has_archive) {
    heard_at_ =
        now() + -std::clamp(parts_.clock.Wall() - follower.until(), Duration(0), 2 * kSilenceMax);
  } else if (status_.until != follower.until()) {
    heard_at_ = now();
  }
  status_.until = follower.until();
  status_.has_archive = follower.is_at_segment();
  if (status_.has_archive) current_at_ = std::max(current_at_, at);
}

absl::Status Standby::OpenTarget(Fiber& fiber) {
  if (target_ != nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(target_, parts_.open_target(fiber));
  return absl::OkStatus();
}

void Standby::Run(Fiber& fiber) {
  for (Duration pause = kAttemptPauseMin;;) {
    backup_.clear();
    starts_over_ = false;
    const absl::Status failure = Attempt(fiber);
    if (failure.ok()) return;
    // The next attempt reads the credentials again.
    target_.reset();
    status_.phase = Phase::kWaiting;
    status_.has_archive = false;
    status_.until = {};
    if (starts_over_) {
      marks::Reach({"standby.started_over"});
      parts_.trace.Emit(runtime::TraceLevel::kWarning, "standby.starts_over",
                        {{"reason", failure.message()}});
      fiber.SleepFor(kPromotionLookPause);
      continue;
    }
    NoteProblem(failure);
    if (!backup_.empty() && WouldRecur(failure)) unusable_[backup_] = failure;
    // Looking for a backup costs little, but loading one may not.
    const bool was_costly = !backup_.empty() && !WouldRecur(failure);
    fiber.SleepFor(was_costly ? pause : std::max(kAttemptPauseMin, goal_pause_ / 2));
    pause = was_costly ? std::min(2 * pause, kAttemptPauseMax) : kAttemptPauseMin;
  }
}

absl::Status Standby::Attempt(Fiber& fiber) {
  ASSIGN_OR_RETURN(const Goal goal, ReadGoal(fiber));
  ASSIGN_OR_RETURN(const BackupLink link, ChooseBackup(goal));
  if (link.branch.history != parts_.followed) {
    RETURN_IF_ERROR(parts_.store_followed(fiber, link.branch.history));
    status_.history = parts_.followed = link.branch.history;
  }
  // An error closes the other one, while the backup's reader still borrows this.
  ASSIGN_OR_RETURN(const auto source, parts_.open_target(fiber));
  ASSIGN_OR_RETURN(auto file, source->Open(fiber, link.backup));
  backup_ = link.backup;
  began_promoted_ = goal.promotion.has_value();
  ASSIGN_OR_RETURN(auto backup, ReadBackup(fiber, std::move(file), link.backup, parts_.key));
  status_.phase = Phase::kLoading;
  NoteProblem(absl::OkStatus());
  parts_.trace.Emit(runtime::TraceLevel::kInfo, "standby.loading", {{"backup", link.backup}});
  return parts_.restore(fiber, backup, [&](Fiber& own, replica::SequelSink& sink) {
    ArchiveFollower follower(parts_.key, sink, backup, link, goal.timeline);
    return Follow(own, follower, sink);
  });
}

absl::StatusOr<Standby::Goal> Standby::ReadGoal(Fiber& fiber) {
  goal_read_at_ = now();
  RETURN_IF_ERROR(OpenTarget(fiber));
  // The segments of a cut precede its promotion, and a listing of many pages is no snapshot.
  ASSIGN_OR_RETURN(const SwitchListing switches,
                   SwitchListing::Read(fiber, *target_, parts_.followed));
  ASSIGN_OR_RETURN(std::vector<std::string> names, target_->List(fiber, ""));
  goal_pause_ = std::max(kQuietGoalPause, std::ssize(names) * kGoalPausePerFile);
  const std::vector<SwitchFileName> promotions = switches.Of(SwitchFileName::Kind::kPromotion);
  const auto own = std::ranges::find(promotions, parts_.id,
                                     [](const SwitchFileName& file) { return file.id.standby; });
  if (own == promotions.end()) {
    // A promotion that has just come is no reason to leave this history.
    if (promotions.empty()) {
      for (const auto& file :
           SwitchListing(names, parts_.followed).Of(SwitchFileName::Kind::kPromotion))
        std::erase(names, file.ToString());
    }
    ASSIGN_OR_RETURN(RestorePlan plan,
                     PlanEndOfPrimary(fiber, *target_, parts_.key, std::move(names)));
    return Goal{std::move(plan.listing), std::move(plan.timeline)};
  }
  ASSIGN_OR_RETURN(const Cut cut, ReadSwitchFile(fiber, *target_, parts_.key, *own));
  ArchiveListing listing(names);
  std::optional<Timeline> timeline = listing.TimelineTo(cut.last.branch, cut.last.sequence);
  if (timeline) return Goal{std::move(listing), *std::move(timeline), own->id, cut.is_lossless};
  return absl::DataLossError(
      absl::StrCat("the standby was promoted, but the target no longer has its last segment",
                   kAfterPromotionAdvice));
}

absl::StatusOr<BackupLink> Standby::ChooseBackup(const Goal& goal) const {
  absl::Status failure;
  for (const RestorableRange& range : goal.timeline.ranges | std::views::reverse) {
    if (range.last != goal.timeline.last() || range.link.sequence < goal.timeline.damaged_until)
      continue;
    const auto unusable = unusable_.find(range.link.backup);
    if (unusable == unusable_.end()) return range.link;
    failure.Update({unusable->second.code(),
                    absl::StrCat("from ", range.link.backup, ": ", unusable->second.message())});
    // An older backup leads through the same entries. It helps only if this one itself is bad.
    if (!absl::IsDataLoss(unusable->second)) break;
  }
  failure.Update(absl::DataLossError("no backup leads to the archive's last segment"));
  return absl::Status(
      failure.code(),
      absl::StrCat(failure.message(),
                   goal.promotion ? kAfterPromotionAdvice
                                  : ". The standby tries again from the primary's next backup"));
}

absl::StatusOr<replica::SequelEnd> Standby::Follow(Fiber& fiber, ArchiveFollower& follower,
                                                   replica::SequelSink& sink) {
  status_.phase = Phase::kFollowing;
  goal_read_at_ = advanced_at_ = now() + -kBusyGoalPause;
  newest_backup_ = backup_;
  fiber::Scope reads(parts_.scheduler);
  for (std::string purged_at = backup_;; fiber.SleepFor(kPromotionLookPause)) {
    const absl::StatusOr<std::optional<replica::SequelEnd>> end = Step(fiber, follower);
    if (!end.ok() && (starts_over_ || follower.is_broken())) return end.status();
    if (end.ok() && *end) return **end;
    absl::Status problem = end.ok() ? goal_problem_ : end.status();
    if (problem.ok() && parts_.check_space) problem = parts_.check_space(fiber);
    NoteProblem(problem);
    if (!end.ok()) {
      target_.reset();
      fiber.SleepFor(kAttemptPauseMin);
    }
    // Not before, because the backup may be a day old.
    if (status_.has_archive && parts_.serve_reads && reads.size() == 0)
      reads.Spawn("standby.reads", [&](Fiber& own) { parts_.serve_reads(own, sink); });
    if (parts_.purges_files && std::exchange(purged_at, newest_backup_) != newest_backup_)
      RETURN_IF_ERROR(sink.PurgeFiles(fiber));
  }
}

absl::StatusOr<bool> Standby::IsPromoted(Fiber& fiber) {
  ASSIGN_OR_RETURN(const bool has_bell, HasSwitchBell(fiber, *target_, parts_.followed));
  if (!has_bell) return false;
  ASSIGN_OR_RETURN(const SwitchListing switches,
                   SwitchListing::Read(fiber, *target_, parts_.followed));
  return std::ranges::contains(switches.Of(SwitchFileName::Kind::kPromotion), parts_.id,
                               [](const SwitchFileName& file) { return file.id.standby; });
}

absl::StatusOr<std::optional<replica::SequelEnd>> Standby::Step(Fiber& fiber,
                                                                ArchiveFollower& follower) {
  RETURN_IF_ERROR(OpenTarget(fiber));
  ASSIGN_OR_RETURN(const bool is_promoted, IsPromoted(fiber));
  const bool is_quiet = !status_.problem.ok() || now() - advanced_at_ >= kQuietGoalPause;
  if (is_promoted || now() - goal_read_at_ >= (is_quiet ? goal_pause_ : kBusyGoalPause)) {
    absl::StatusOr<std::optional<replica::SequelEnd>> end = ReachGoal(fiber, follower);
    goal_problem_ = end.status();
    return end;
  }
  // The branch may be that of a copy of the cluster, if the last listing has shown a problem.
  if (!goal_problem_.ok() || now() - branch_read_at_ < kBranchLookPause) return std::nullopt;
  branch_read_at_ = now();
  ASSIGN_OR_RETURN(const bool has_advanced, follower.AdvanceInBranch(fiber, *target_));
  if (!has_advanced) return std::nullopt;
  advanced_at_ = now();
  NoteCurrent(branch_read_at_, follower);
  return std::nullopt;
}

absl::StatusOr<std::optional<replica::SequelEnd>> Standby::ReachGoal(Fiber& fiber,
                                                                     ArchiveFollower& follower) {
  ASSIGN_OR_RETURN(const Goal goal, ReadGoal(fiber));
  if (!follower.CanReachEndOf(goal.listing, goal.timeline)) {
    // The rows stay until there is something better.
    RETURN_IF_ERROR(ChooseBackup(goal).status());
    starts_over_ = true;
    return absl::UnavailableError("the archive goes on after a gap, or is another cluster's");
  }
  if (!goal.timeline.links.empty()) newest_backup_ = goal.timeline.links.back().backup;
  if (goal.promotion) status_.phase = Phase::kPromoting;
  absl::Status advanced = follower.Advance(fiber, *target_, goal.listing, goal.timeline);
  if (IsUnreadable(advanced) && !follower.is_broken()) {
    // The primary may not have noticed the damage, but its next backup leads around it.
    const absl::StatusOr<BackupLink> link = ChooseBackup(goal);
    starts_over_ = link.ok() && link->backup != backup_;
  }
  RETURN_IF_ERROR(advanced);
  NoteCurrent(goal_read_at_, follower);
  if (!goal.promotion) return std::nullopt;
  if (!follower.is_at_segment()) {
    marks::Reach({"standby.ahead_of_cut"});
    absl::Status ahead = absl::DataLossError("it has entries from after the promotion's cut");
    if (began_promoted_) unusable_[backup_] = ahead;
    starts_over_ = true;
    return ahead;
  }
  parts_.trace.Emit(
      runtime::TraceLevel::kInfo, "standby.promoting",
      {{"until", FormatInstant(follower.until())}, {"lossless", int{goal.is_lossless}}});
  const std::string cut = absl::StrCat(goal.timeline.newest().id.random, " ", goal.timeline.last(),
                                       " ", int{goal.is_lossless});
  return replica::SequelEnd{base::Checksum64(cut, goal.promotion->nonce), follower.stamp(),
                            goal.is_lossless};
}

}  // namespace lockstep::backups
