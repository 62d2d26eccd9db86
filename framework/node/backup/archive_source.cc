#include "framework/node/backup/archive_source.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/parallel.h"
#include "framework/log/archive_keeper.h"
#include "framework/node/peers/node_methods.h"
#include "framework/replica/group_build.h"
#include "framework/replica/outcome_journal.h"
#include "framework/replica/skipped_entries.h"

namespace lockstep::replica {
namespace {

constexpr uint8_t kArchiveReadVerb = 'r';
constexpr uint8_t kArchiveKeepVerb = 'k';
constexpr uint8_t kArchiveEndsVerb = 'e';
constexpr Duration kArchiveKeepTime = Seconds(5);
// An entry leaves the journal after a flush of the store and a compaction, which take longer.
constexpr Duration kOutcomeCopyPause = Milliseconds(100);
// Of one group. Each takes 8 bytes.
constexpr limits::Tunable<size_t> kKeptOutcomesMax{"archive.kept_outcomes", size_t{2} << 20, 8,
                                                   512};
// A reply must fit into a call between nodes.
constexpr uint64_t kArchiveReadBytesMax = uint64_t{8} << 20;

LogPosition PositionInMemory(const raft::Raft& raft, raft::Index index) {
  return index == raft.snapshot().index ? LogPosition::Of(raft.snapshot())
                                        : LogPosition::Of(raft.EntryAt(index));
}

absl::Status OtherEntryAt(GroupId group, raft::Index index) {
  return absl::AbortedError(absl::StrCat("the archive has another entry ", index.value(),
                                         " of group ", group.value(), " than this cluster"));
}

// Returns entries that follow `after`, which is compacted.
absl::StatusOr<std::vector<raft::Entry>> ReadCompacted(Fiber& fiber, const Log& log, GroupId group,
                                                       const LogPosition& after) {
  auto entries = log.Read(fiber, group, std::max(after.index, raft::Index(1)));
  if (entries.ok() && after.index > raft::Index(0)) {
    if (LogPosition::Of(entries->front()) != after) return OtherEntryAt(group, after.index);
    entries->erase(entries->begin());
  }
  // `after` may be the last entry of its segment, which nobody has to keep.
  if (!entries.ok() || entries->empty()) entries = log.Read(fiber, group, after.index + 1);
  if (absl::IsNotFound(entries.status()) || absl::IsDataLoss(entries.status())) {
    return absl::NotFoundError(absl::StrCat("the log of group ", group.value(),
                                            " no longer has entry ", after.index.value() + 1));
  }
  marks::Sometimes(entries.ok(), {"archive.read_from_log_files"});
  return entries;
}

void WriteMarks(const ArchiveMarks& marks, MemberWriter& out) {
  out.U64(marks.size());
  for (const auto& [group, index] : marks) {
    out.U64(group.value());
    out.U64(index.value());
  }
}

ArchiveMarks ReadMarks(MemberReader& in) {
  ArchiveMarks marks;
  in.List([&] {
    const GroupId group(in.U64());
    marks[group] = raft::Index(in.U64());
  });
  return marks;
}

absl::Status MalformedArchiveRequest() {
  return absl::InvalidArgumentError("a malformed request of the archive");
}

}  // namespace

std::string ArchiveReadRequest(GroupId group, const std::optional<LogPosition>& after,
                               uint64_t bytes) {
  MemberWriter out;
  out.U8(kArchiveReadVerb);
  out.U64(group.value());
  out.U64(bytes);
  out.U8(after ? 1 : 0);
  if (after) after->Write(out);
  return out.Take();
}

std::string ArchiveKeepRequest(const ArchiveMarks& marks, uint64_t reserve_bytes) {
  MemberWriter out;
  out.U8(kArchiveKeepVerb);
  out.U64(reserve_bytes);
  WriteMarks(marks, out);
  return out.Take();
}

std::string ArchiveEndsRequest(const std::vector<GroupId>& groups, std::optional<int64_t> stamp) {
  MemberWriter out;
  out.U8(kArchiveEndsVerb);
  out.List(groups, [&](GroupId group) { out.U64(group.value()); });
  out.U8(stamp ? 1 : 0);
  if (stamp) out.U64(static_cast<uint64_t>(*stamp));
  return out.Take();
}

ArchiveMarks DecodeArchiveEnds(const std::string& reply) {
  MemberReader in(reply);
  ArchiveMarks ends = ReadMarks(in);
  if (!in.done()) ends.clear();
  return ends;
}

ArchiveSource::ArchiveSource(Shard& shard, Log& log, const OutcomeJournal& journal,
                             const std::vector<GroupId>& groups)
    : shard_(shard), log_(log), journal_(journal) {
  // The scheduler soon says whether it was for an archive that these segments were kept.
  if (!HasCompactedSegments()) return;
  kept_until_ = shard_.environment().scheduler.now() + kArchiveKeepTime;
  for (const GroupId group : groups) log_.KeepFor(ArchiveKeeperOf(group), kept_[group].mark);
}

bool ArchiveSource::HasCompactedSegments() const {
  uint64_t bytes = 0;
  for (const SegmentExtent& segment : log_.segments()) bytes += segment.used_bytes;
  return bytes > log_.stats().bytes_retained;
}

void ArchiveSource::Run(Fiber& fiber) {
  fiber::Scope scope(fiber.scheduler());
  scope.Spawn("shard.archive_calls", [this](Fiber& own) {
    shard_.calls().Serve(own, kArchiveMethod,
                         [this](Fiber& serving, const std::string& request, MonoTime) {
                           return Answer(serving, request);
                         });
  });
  for (;;) {
    while (kept_.empty()) changed_.Wait(fiber);
    fiber.SleepFor(kOutcomeCopyPause);
    if (fiber.now() >= kept_until_ || log_.out_of_space()) Release();
    for (auto& [group, kept] : kept_) CopyOutcomes(group, kept);
  }
}

absl::StatusOr<std::string> ArchiveSource::Answer(Fiber& fiber, const std::string& request) {
  MemberReader in(request);
  const uint8_t verb = in.U8();
  if (verb == kArchiveEndsVerb) return AnswerEnds(fiber, in);
  if (verb == kArchiveKeepVerb) {
    const uint64_t reserve_bytes = in.U64();
    const ArchiveMarks marks = ReadMarks(in);
    if (!in.done()) return MalformedArchiveRequest();
    Keep(fiber, marks, reserve_bytes);
    return "";
  }
  const GroupId group(in.U64());
  const uint64_t bytes = std::min(in.U64(), kArchiveReadBytesMax);
  const auto after = in.U8() != 0 ? std::optional(LogPosition::Read(in)) : std::nullopt;
  if (verb != kArchiveReadVerb || !in.done()) return MalformedArchiveRequest();
  Replica* const replica = shard_.group(group);
  if (replica == nullptr)
    return absl::UnavailableError(absl::StrCat("group ", group.value(), " is not open"));
  RETURN_IF_ERROR(replica->CheckReadable());
  // The core hears of an installed snapshot a moment after the state.
  if (replica->raft().applied() < replica->raft().snapshot().index)
    return absl::UnavailableError("this member is installing a snapshot");
  const LogPosition from =
      after ? *after : PositionInMemory(replica->raft(), replica->raft().applied());
  ASSIGN_OR_RETURN(const ArchivePart part, Read(fiber, *replica, from, bytes));
  MemberWriter out;
  part.Write(out);
  return out.Take();
}

absl::StatusOr<std::string> ArchiveSource::AnswerEnds(Fiber& fiber, MemberReader& in) {
  std::vector<GroupId> groups;
  in.List([&] { groups.emplace_back(in.U64()); });
  const auto stamp = in.U8() != 0 ? std::optional(static_cast<int64_t>(in.U64())) : std::nullopt;
  if (!in.done()) return MalformedArchiveRequest();
  std::erase_if(groups, [this](GroupId group) {
    const Replica* const replica = shard_.group(group);
    return replica == nullptr || replica->is_dormant() || !replica->CheckReadable().ok();
  });
  ArchiveMarks ends;
  if (stamp) {
    const MonoTime deadline = fiber.now() + kArchiveCatchUpTimeout;
    fiber::RunInParallel(fiber, "archive.catch_up", groups.size(), [&](Fiber& own, size_t i) {
      Replica& replica = *shard_.group(groups[i]);
      const absl::Status reached = *stamp == 0
                                       ? replica.CatchUp(own, deadline)
                                       : replica.CatchUpWithAccepted(own, {*stamp}, deadline);
      if (reached.ok()) ends[groups[i]] = replica.status().applied;
    });
  } else {
    for (const GroupId group : groups) ends[group] = shard_.group(group)->raft().last_index();
  }
  MemberWriter out;
  WriteMarks(ends, out);
  return out.Take();
}

void ArchiveSource::Keep(Fiber& fiber, const ArchiveMarks& marks, uint64_t reserve_bytes) {
  // Clients come first: the archive takes a new backup when it finds the gap.
  const absl::StatusOr<runtime::Space> space = shard_.environment().disk.FreeSpace(fiber);
  if (space.ok() && space->free_bytes < reserve_bytes) return Release();
  kept_until_ = fiber.now() + kArchiveKeepTime;
  for (const GroupId group : shard_.group_ids()) kept_[group];
  for (auto& [group, kept] : kept_) {
    if (const auto mark = marks.find(group); mark != marks.end()) kept.mark = mark->second;
    kept.outcomes.DropUpTo(kept.mark);
    log_.KeepFor(ArchiveKeeperOf(group), kept.mark);
  }
  changed_.WakeAll();
}

void ArchiveSource::Release() {
  for (const auto& [group, kept] : kept_) log_.KeepFor(ArchiveKeeperOf(group), std::nullopt);
  kept_.clear();
  changed_.WakeAll();
}

void ArchiveSource::AwaitArchived(Fiber& fiber, GroupId group, raft::Index index,
                                  MonoTime deadline) {
  while (kept_.contains(group) && kept_.at(group).mark < index && changed_.Wait(fiber, deadline)) {
  }
}

void ArchiveSource::CopyOutcomes(GroupId group, Kept& kept) {
  const Replica* const replica = shard_.group(group);
  const auto recorded = journal_.groups().find(group);
  // A state that has diverged or was given up may have had other outcomes than the group.
  if (replica == nullptr || !replica->CheckReadable().ok() || recorded == journal_.groups().end()) {
    kept.outcomes = {};
    return;
  }
  const GroupOutcomes added =
      OutcomesBetween(recorded->second, std::max(kept.outcomes.end(), kept.mark + 1),
                      replica->raft().applied() + 1);
  if (!added.outcomes.empty()) kept.outcomes.ReplaceFrom(added.first, added.outcomes);
  if (kept.outcomes.outcomes.size() > kKeptOutcomesMax())
    kept.outcomes.DropUpTo(kept.outcomes.end() - kKeptOutcomesMax() * 3 / 4);
}

absl::StatusOr<ArchivePart> ArchiveSource::Read(Fiber& fiber, Replica& replica,
                                                const LogPosition& after, uint64_t bytes) {
  const GroupId group = replica.group();
  const raft::Raft& raft = replica.raft();
  const raft::Index applied = raft.applied();
  ArchivedEntries archived;
  uint64_t taken = 0;
  const auto take = [&](const raft::Entry& entry) {
    taken += entry.bytes();
    if (entry.index > applied || (taken > bytes && !archived.entries.empty())) return false;
    archived.entries.push_back(entry);
    return true;
  };
  if (after.index < raft.snapshot().index) {
    ASSIGN_OR_RETURN(const auto entries, ReadCompacted(fiber, log_, group, after));
    std::ignore = std::ranges::find_if_not(entries, take);
  } else if (after.index <= applied) {
    if (PositionInMemory(raft, after.index) != after) return OtherEntryAt(group, after.index);
    for (raft::Index index = after.index + 1; index <= applied && take(raft.EntryAt(index));)
      ++index;
  }
  if (archived.entries.empty()) return ArchivePart::Of(group, after, archived);

  const raft::Index end = archived.entries.back().index + 1;
  if (const auto recorded = journal_.groups().find(group); recorded != journal_.groups().end()) {
    const auto kept = kept_.find(group);
    if (kept != kept_.end()) CopyOutcomes(group, kept->second);
    const bool has_copy = kept != kept_.end() && !kept->second.outcomes.outcomes.empty();
    archived.outcomes =
        OutcomesBetween(has_copy ? kept->second.outcomes : recorded->second, after.index + 1, end);
  }
  RETURN_IF_ERROR(replica.CheckReadable());
  SkippedEntries skips(group);
  const auto view = replica.Snapshot();
  RETURN_IF_ERROR(skips.Load(fiber, *view));
  ASSIGN_OR_RETURN(const auto build, view->Get(fiber, machine::Column::kSystem, kGroupBuildKey));
  ArchivePart part = ArchivePart::Of(group, after, archived);
  if (build && build->size() == sizeof(uint64_t)) part.build = base::ReadBigEndian(*build);
  part.settled = skips.SafeToCommit(part.last.index, raft::Index(UINT64_MAX));
  return part;
}

}  // namespace lockstep::replica
