#include "framework/backups/log/archiver.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/log/segment_cursor.h"
#include "framework/backups/log/upkeep.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/fiber/parallel.h"

namespace lockstep::backups {
namespace {

constexpr Duration kSegmentInterval = Seconds(1);
// A target that refuses each segment is asked less often.
constexpr Duration kRefusedPauseMax = Seconds(10);
constexpr limits::Tunable<uint64_t> kSegmentBytes{"archive.segment_bytes", uint64_t{4} << 20, 4096,
                                                  65'536};
constexpr limits::Tunable<size_t> kGroupsReadAtOnce{"archive.groups_read_at_once", 16, 1, 3};
// A replica that is cut off looks idle, so an idle cluster is asked after this time too. That
// writes a segment, which tells a standby that the archive goes on.
constexpr Duration kIdleCheckInterval = Seconds(30);
constexpr limits::Tunable<int64_t> kUpkeepSeconds{"archive.upkeep_seconds", 60, 1, 4};
// Listing a large archive takes many requests.
constexpr Duration kUpkeepPausePerFile = Milliseconds(10);
constexpr Duration kFirstSegmentWait = Seconds(5);

}  // namespace

Archiver::Archiver(Parts parts)
    : parts_(std::move(parts)),
      environment_(parts_.logs.environment()),
      pause_(kSegmentInterval),
      complete_at_(now()),
      written_at_(now() + -kIdleCheckInterval) {}

void Archiver::Run(Fiber& fiber) {
  fiber::Scope upkeep(fiber.scheduler());
  upkeep.Spawn("archive.upkeep", [this](Fiber& own) { RunUpkeep(own); });
  for (;;) {
    const MonoTime begun = now();
    flush_due_.Reset();
    const absl::StatusOr<bool> has_more = Step(fiber);
    const std::string error(has_more.status().message());
    if (!error.empty() && error_.empty()) {
      environment_.trace.Emit(runtime::TraceLevel::kWarning, "archive.failed",
                              {{"schedule", parts_.schedule}, {"reason", error}});
    }
    error_ = error;
    stepped_.WakeAll();
    if (!has_more.ok()) goal_.reset();
    if (has_more.value_or(false)) continue;
    const MonoTime next = std::max(begun + pause_, now() + edge::RetryAfter(has_more.status()));
    if (!has_more.ok()) fiber.SleepUntil(next);
    flush_due_.Wait(fiber, next);
  }
}

absl::StatusOr<bool> Archiver::Step(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<replica::BackupGroup> groups, parts_.logs.Groups(fiber));
  ASSIGN_OR_RETURN(build_, parts_.logs.ReadBuild(fiber));
  if (history_ == 0) RETURN_IF_ERROR(Resume(fiber));
  if (!head_) return Begin(fiber, groups);
  if (!goal_ && IsIdle(fiber, groups)) {
    NoteComplete(now());
    return false;
  }
  return Continue(fiber, groups);
}

absl::Status Archiver::Resume(Fiber& fiber) {
  ASSIGN_OR_RETURN(const uint64_t history, parts_.logs.HistoryId(fiber));
  ASSIGN_OR_RETURN(const auto target, parts_.open_target(fiber));
  ASSIGN_OR_RETURN(const ArchiveListing listing,
                   ArchiveListing::Read(fiber, *target, parts_.schedule));
  const std::vector<Timeline> timelines = listing.Timelines();
  // Times can go back, and so can terms when the data directories are older copies.
  const auto age = [](const Timeline& one) {
    return std::pair(one.newest().generation, one.newest().term);
  };
  const Timeline* newest = nullptr;
  for (const Timeline& one : timelines) {
    if (one.newest().id.history != history) continue;
    if (newest == nullptr || age(one) > age(*newest)) newest = &one;
  }
  if (newest != nullptr) {
    generation_ = newest->newest().generation;
    SegmentCursor cursor(*target, parts_.key, listing, *newest);
    absl::StatusOr<Segment> last = cursor.Read(fiber, newest->last());
    // Its writer may not have lived to read it back.
    if (IsUnreadable(last.status())) last = cursor.Read(fiber, newest->last() - 1);
    if (!last.ok() && !IsUnreadable(last.status())) return last.status();
    const Branch* const branch = last.ok() ? newest->BranchAt(last->sequence) : nullptr;
    const auto own = last.ok() ? listing.TimelineTo(branch->id, last->sequence) : std::nullopt;
    if (own) {
      SetHead(*branch, *std::move(last));
      TakeEvidence(*own);
      marks::Reach({"archive.resumed"});
    } else {
      Abandon(absl::StrCat("its last segments cannot be read: ", last.status().message()));
    }
  }
  history_ = history;
  return absl::OkStatus();
}

absl::StatusOr<bool> Archiver::Begin(Fiber& fiber,
                                     const std::vector<replica::BackupGroup>& groups) {
  RETURN_IF_ERROR(SetGoal(fiber, groups));
  const LogEnds goal = *goal_;
  Segment segment{.until = goal.time, .stamp = goal.stamp};
  // The log's last reading is not archived.
  if (goal.stamp != 0) segment.clock = {{goal.time, goal.stamp}};
  for (const replica::BackupGroup& group : groups) {
    ASSIGN_OR_RETURN(replica::ArchivePart end, parts_.logs.Read(fiber, group.id, std::nullopt, 0));
    segment.groups.push_back({std::move(end), group.hosted, parts_.logs.IsStamped(group.id)});
  }
  ASSIGN_OR_RETURN(const bool has_all, parts_.logs.HasAll(fiber, groups));
  if (has_all) {
    RETURN_IF_ERROR(Write(fiber, std::move(segment)));
    NoteComplete(goal_set_at_);
  }
  goal_.reset();
  return !has_all;
}

bool Archiver::IsIdle(Fiber& fiber, const std::vector<replica::BackupGroup>& groups) {
  return error_.empty() && head_->until >= wanted_until_ && flushes_done_ == flushes_asked_ &&
         now() - goal_set_at_ <= kIdleCheckInterval &&
         parts_.logs.AreIdleAt(fiber, groups, marks());
}

absl::Status Archiver::SetGoal(Fiber& fiber, const std::vector<replica::BackupGroup>& groups) {
  goal_set_at_ = now();
  flushes_of_goal_ = flushes_asked_;
  ASSIGN_OR_RETURN(goal_, parts_.logs.CatchUp(fiber, groups, parts_.term));
  // File names have no negative times.
  goal_->time = std::max(goal_->time, WallTime());
  return absl::OkStatus();
}

// Adds to `segment` what follows the head. A group that fails stays where it is.
absl::Status Archiver::Collect(Fiber& fiber, const std::vector<replica::BackupGroup>& groups,
                               Segment& segment, bool& is_full) {
  std::map<GroupId, Segment::Group> collected = head_->groups;
  std::vector<replica::ArchivePart*> unread;
  for (const replica::BackupGroup& group : groups) {
    const auto [one, is_new] =
        collected.try_emplace(group.id, replica::ArchivePart::Of(group.id, {}, {}), group.hosted);
    if (is_new) one->second.is_stamped = parts_.logs.IsStamped(group.id);
    const raft::Index archived = one->second.part.last.index;
    // Until the head is known to be this cluster's, a read also compares its last entry.
    const bool is_at_goal = is_head_own_ && goal_ && goal_->applied.contains(group.id) &&
                            goal_->applied.at(group.id) <= archived;
    if (!is_at_goal && parts_.logs.MayHaveMore(group.id, archived))
      unread.push_back(&one->second.part);
  }
  // So no busy group takes every segment, and a backlog is read in the order of the log's files.
  std::ranges::stable_sort(unread, {}, [](const auto* part) { return part->last.time; });
  absl::Status failure;
  absl::Status gap;
  uint64_t bytes = 0;
  for (const auto some : unread | std::views::chunk(kGroupsReadAtOnce())) {
    if (bytes >= kSegmentBytes()) break;
    const uint64_t share = (kSegmentBytes() - bytes) / some.size();
    fiber::RunInParallel(fiber, "archive.read", some.size(), [&](Fiber& own, size_t i) {
      replica::ArchivePart& part = *some.begin()[static_cast<ptrdiff_t>(i)];
      auto read = parts_.logs.Read(own, part.group, part.last, share);
      const bool is_gap = absl::IsNotFound(read.status()) || absl::IsAborted(read.status());
      (is_gap ? gap : failure).Update(read.status());
      if (!read.ok() || read->is_empty()) return;
      part = *std::move(read);
      bytes += part.body.size();
      is_full |= part.body.size() >= share / 2;
    });
    RETURN_IF_ERROR(gap);
  }
  segment.groups = std::move(collected) | std::views::values | std::views::as_rvalue |
                   std::ranges::to<std::vector>();
  return failure;
}

absl::StatusOr<bool> Archiver::Continue(Fiber& fiber,
                                        const std::vector<replica::BackupGroup>& groups) {
  // Without a goal, what the groups have is still archived, but the segment claims no later time.
  absl::Status trouble;
  if (!goal_) {
    const replica::ArchiveMarks archived = marks();
    trouble = SetGoal(fiber, groups);
    if (absl::IsAborted(trouble)) return trouble;
    const auto is_ahead = [&](const auto& mark) {
      return goal_->applied.contains(mark.first) && goal_->applied.at(mark.first) < mark.second;
    };
    if (goal_ && std::ranges::any_of(archived, is_ahead)) {
      Abandon("it has entries that this cluster lacks, which must be a copy of its writer");
      return true;
    }
  }
  Segment segment{.until = head_->until, .stamp = head_->stamp, .clock = head_->clock};
  bool is_full = false;
  const absl::Status collected = Collect(fiber, groups, segment, is_full);
  if (absl::IsNotFound(collected) || absl::IsAborted(collected)) {
    Abandon(std::string(collected.message()));
    return true;
  }
  is_head_own_ |= goal_ && collected.ok();
  if (goal_ && head_->until - goal_->time > kLeaderClockTolerance) {
    Abandon("the cluster's clock was set back");
    return true;
  }
  // The entries just read may have created a group.
  const absl::StatusOr<bool> has_all = parts_.logs.HasAll(fiber, groups);
  if (has_all.ok() && (!*has_all || (goal_ && goal_->applied.size() != groups.size()))) {
    goal_.reset();
    return true;
  }
  if (has_all.ok() && HasLostPartition()) {
    Abandon("a partition was lost and repaired");
    return true;
  }
  trouble.Update(collected);
  trouble.Update(has_all.status());

  const bool reaches_goal =
      goal_ && has_all.ok() && std::ranges::all_of(goal_->applied, [&](const auto& end) {
        const Segment::Group* const group = segment.Find(end.first);
        return group != nullptr && group->part.last.index >= end.second;
      });
  if (reaches_goal) {
    segment.until = std::max(segment.until, goal_->time);
    segment.stamp = std::max(segment.stamp, goal_->stamp);
  }
  if (const Segment::Group* const catalog = segment.Find(parts_.logs.catalog()))
    parts_.logs.ReadClock(catalog->part, segment.clock);
  const bool has_entries = std::ranges::any_of(
      segment.groups, [](const Segment::Group& group) { return !group.part.is_empty(); });
  const bool is_flush = reaches_goal && flushes_done_ < flushes_of_goal_;
  const bool is_heartbeat = reaches_goal && now() - written_at_ >= kIdleCheckInterval;
  if (has_entries || is_flush || is_heartbeat ||
      (head_->until < wanted_until_ && head_->until < segment.until))
    RETURN_IF_ERROR(Write(fiber, std::move(segment)));
  if (reaches_goal) {
    flushes_done_ = flushes_of_goal_;
    NoteComplete(goal_set_at_);
    goal_.reset();
  }
  if (!trouble.ok() && !is_full) return trouble;
  return has_entries && (is_full || !reaches_goal);
}

// Its last entries are gone, so no later time can be restored from the backups before.
bool Archiver::HasLostPartition() const {
  return std::ranges::any_of(head_->groups, [this](const auto& one) {
    return one.second.is_stamped && !parts_.logs.IsStamped(one.first);
  });
}

absl::Status Archiver::Write(Fiber& fiber, Segment segment) {
  segment.history = history_;
  segment.build = build_;
  segment.catalog = parts_.logs.catalog();
  segment.sequence = head_ ? head_->sequence + 1 : root_sequence_;
  Branch branch{{parts_.schedule, history_, 0}, generation_, parts_.term.value()};
  if (std::exchange(owns_branch_, false) && head_->branch.generation == generation_) {
    branch = head_->branch;
  } else {
    branch.id.random = static_cast<uint32_t>(environment_.random.Draw("archive.branch")) | 1U;
    branch.parent = head_ ? head_->branch.id.random : 0;
    branch.first = segment.sequence;
    branch.begun = goal_ ? goal_->time : head_->until;
    // The target may have been away since the gap.
    if (!head_) branch.begun = std::min(branch.begun, gap_at_.value_or(branch.begun));
    if (!goal_) {
      ASSIGN_OR_RETURN(const WallTime latest, parts_.logs.LatestTime(fiber));
      branch.begun = std::max(branch.begun, latest);
    }
  }
  segment.branch = branch.id.random;
  std::string encoded = segment.Encode();
  for (Segment::Group& group : segment.groups) group.part.body = std::string();
  const SegmentFileName name{branch, segment.sequence, segment.sequence, segment.until,
                             encoded.size()};
  if (target_ == nullptr) {
    ASSIGN_OR_RETURN(target_, parts_.open_target(fiber));
  }
  absl::Status stored =
      StoreSegmentFile(fiber, *target_, parts_.key, environment_.random, name,
                       [&](uint64_t) -> absl::StatusOr<std::string> { return std::move(encoded); });
  if (!stored.ok()) {
    // The next attempt reads the credentials again.
    target_.reset();
    if (!MayPass(stored)) pause_ = std::min(2 * pause_, kRefusedPauseMax);
    return stored;
  }
  pause_ = kSegmentInterval;
  written_at_ = goal_set_at_;
  SetHead(branch, std::move(segment));
  owns_branch_ = true;
  marks::Reach({"archive.segment_written"});
  return absl::OkStatus();
}

void Archiver::SetHead(const Branch& branch, Segment segment) {
  CHECK(!head_ || (segment.sequence == head_->sequence + 1 && segment.until >= head_->until));
  const bool is_first = !head_;
  head_ = Head{branch, segment.sequence, segment.until, segment.stamp, {}, {}};
  if (!segment.clock.empty()) head_->clock = {segment.clock.back()};
  for (Segment::Group& group : segment.groups) {
    // Then each archived write can be restored by its time, and not only as part of the end.
    WallTime last = group.part.last.time;
    if (group.is_stamped) last = segment.until + (last - WallTime{segment.stamp});
    if (is_first || !group.part.is_empty())
      wanted_until_ =
          std::max(wanted_until_, std::min(last, segment.until + kLeaderClockTolerance));
    group.part.after = group.part.last;
    group.part.body = std::string();
    head_->groups.emplace(group.part.group, std::move(group));
  }
}

void Archiver::NoteComplete(MonoTime at) {
  complete_at_ = at;
  has_caught_up_ = is_head_own_ = true;
}

void Archiver::Abandon(const std::string& cause) {
  gap_at_ = goal_ ? std::optional(goal_->time) : std::nullopt;
  // A writer that cannot match the head to its log begins at 1, so a restore can tell it from the
  // writer's own gap.
  root_sequence_ = head_ && is_head_own_ ? head_->sequence + 1 : 1;
  head_.reset();
  goal_.reset();
  range_start_.reset();
  owns_branch_ = is_link_current_ = false;
  wanted_until_ = {};
  ++generation_;
  ++evidence_version_;
  marks::Reach({"archive.gap"});
  parts_.on_gap(cause);
}

absl::StatusOr<SegmentId> Archiver::Flush(Fiber& fiber, MonoTime deadline) {
  const uint64_t number = ++flushes_asked_;
  flush_due_.Set();
  while (flushes_done_ < number) {
    if (!stepped_.Wait(fiber, deadline))
      return absl::UnavailableError(error_.empty() ? "the archive is still behind" : error_);
  }
  if (!head_ || !range_start_) return absl::UnavailableError("the archive waits for a backup");
  return SegmentId{head_->branch.id, head_->sequence};
}

void Archiver::BeginBackup(Fiber& fiber) {
  const MonoTime deadline = now() + kFirstSegmentWait;
  while (!(head_ && is_head_own_) && error_.empty() && stepped_.Wait(fiber, deadline)) {
  }
  is_link_current_ = head_ && is_head_own_;
  if (!is_link_current_) return;
  pending_link_ = BackupLink{head_->branch.id, head_->sequence, {}, build_, ""};
  pending_marks_ = marks();
}

absl::Status Archiver::LinkBackup(Fiber& fiber, Target& target, const std::string& backup,
                                  const BackupGroups& groups) {
  // A backup leaves out a partition without keys that it cannot reach. The segments cannot continue
  // that one.
  const bool has_all = std::ranges::all_of(pending_marks_, [&](const auto& mark) {
    return groups.contains(mark.first) || mark.second == raft::Index(0);
  });
  if (pending_link_ && has_all) {
    ASSIGN_OR_RETURN(pending_link_->from, parts_.logs.LatestTime(fiber));
    // A slot's clock may be ahead. But an entry from before the link may have the time of a clock
    // that was corrected since, and a restore can cut a partition before its end.
    for (const auto& [group, summary] : groups) {
      if (summary.last_index > pending_marks_[group] && !parts_.logs.IsStamped(group))
        pending_link_->from = std::max(pending_link_->from, summary.last_time);
    }
    pending_link_->backup = backup;
    RETURN_IF_ERROR(StoreMarker(fiber, target, environment_.random, pending_link_->ToString()));
    marks::Reach({"archive.backup_linked"});
  } else {
    is_link_current_ = false;
  }
  // The next leader may have gone on from an earlier segment, and then needs the older backups.
  ASSIGN_OR_RETURN(const std::optional<raft::Term> led, parts_.logs.LedTerm(fiber));
  if (led != parts_.term) return absl::AbortedError("this member no longer leads");
  // Older backups are about to go. The next listing shows which have stayed.
  is_pruning_ = true;
  ++evidence_version_;
  range_start_ = is_link_current_ ? pending_link_ : std::nullopt;
  if (!is_link_current_) return absl::OkStatus();
  linked_build_ = pending_link_->build;
  wanted_until_ = std::max(wanted_until_, pending_link_->from);
  return absl::OkStatus();
}

void Archiver::EndBackup() {
  pending_link_.reset();
  is_pruning_ = false;
  Examine();
}

void Archiver::Examine() {
  ++evidence_version_;
  upkeep_due_.Set();
}

void Archiver::TakeEvidence(const Timeline& own) {
  const RestorableRange* const range = own.IntactRangeToEnd();
  range_start_ = range != nullptr ? std::optional(range->link) : std::nullopt;
  if (range == nullptr) return;
  linked_build_ = own.links.back().build;
  wanted_until_ = std::max(wanted_until_, own.links.back().from);
}

void Archiver::RunUpkeep(Fiber& fiber) {
  for (size_t files = 0;;) {
    const Duration pause =
        std::max(Seconds(kUpkeepSeconds()), static_cast<int64_t>(files) * kUpkeepPausePerFile);
    upkeep_due_.Wait(fiber, now() + pause);
    upkeep_due_.Reset();
    if (!head_ || is_pruning_) continue;
    upkeep_error_ = std::string(KeepUp(fiber, files).message());
  }
}

// A deposed leader may have begun a generation, which a restore would take for the newest.
void Archiver::Outrank(const ArchiveListing& listing) {
  for (const BranchId& id : listing.branches()) {
    const uint32_t generation = listing.FilesOf(id).front().branch.generation;
    if (id.history != history_ || generation <= generation_) continue;
    generation_ = generation + 1;
    wanted_until_ = std::max(wanted_until_, head_->until + Nanoseconds(1));
  }
}

absl::Status Archiver::KeepUp(Fiber& fiber, size_t& files) {
  const BranchId branch = head_->branch.id;
  const uint64_t sequence = head_->sequence;
  const uint64_t version = evidence_version_;
  ASSIGN_OR_RETURN(const auto target, parts_.open_target(fiber));
  const auto listed = ArchiveListing::Read(fiber, *target, parts_.schedule);
  if (!MayPass(listed.status())) is_listable_ = listed.ok();
  RETURN_IF_ERROR(listed.status());
  const ArchiveListing& listing = *listed;
  files = listing.file_count();
  if (version != evidence_version_) return absl::OkStatus();
  Outrank(listing);
  const std::optional<Timeline> own = listing.TimelineTo(branch, sequence);
  if (!own || own->IntactRangeToEnd() == nullptr) {
    if (range_start_) parts_.on_gap("a segment or its backup is missing or damaged");
    range_start_.reset();
    // The running backup may be linked before the missing segment. The next listing shows that.
    is_link_current_ &= own && own->links.empty();
  }
  if (!own) {
    // The next backup needs a segment to be linked to.
    wanted_until_ = std::max(wanted_until_, head_->until + Nanoseconds(1));
    return absl::OkStatus();
  }
  TakeEvidence(*own);
  ArchiveUpkeep upkeep(*target, parts_.key, environment_.random, listing, *own);
  absl::Status failure = upkeep.DeleteExpired(fiber);
  failure.Update(target->AbortUploads(fiber, [&](const std::string& file) {
    const std::optional<SegmentFileName> name = SegmentFileName::Parse(file);
    return name && name->branch.id.schedule == parts_.schedule &&
           name->branch.id.history == history_ && name->branch.term < parts_.term.value();
  }));
  failure.Update(upkeep.Merge(fiber, pending_link_ ? pending_link_->sequence : 0));
  if (upkeep.has_found_damage()) Examine();
  return failure;
}

replica::ArchiveMarks Archiver::marks() const {
  replica::ArchiveMarks marks;
  if (!head_) return marks;
  for (const auto& [id, group] : head_->groups) marks[id] = group.part.last.index;
  return marks;
}

ArchiveStatus Archiver::status() const {
  ArchiveStatus status{std::nullopt, now() - complete_at_, lacks_backup(), error_, upkeep_error_};
  status.has_caught_up = has_caught_up_;
  if (is_listable_ && head_ && range_start_ && range_start_->from <= head_->until)
    status.restorable = {range_start_->from, head_->until, range_start_->backup};
  return status;
}

}  // namespace lockstep::backups
