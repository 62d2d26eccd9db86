#include "framework/replica/outcome_journal.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"

namespace lockstep::replica {
namespace {

// A file is replaced once it has grown by this much and has doubled.
constexpr uint64_t kJournalGrowthBytes = uint64_t{4} << 20;

constexpr Duration kJournalTurnPause = Milliseconds(1);

// Further facts about a group are stored as the run of this id, which older programs carry along.
GroupId NotesIdOf(GroupId group) { return GroupId(group.value() ^ (uint64_t{1} << 63)); }

// Members that end in the same call again and again reach it within this time after a start.
constexpr Duration kWatchedCallsTime = Seconds(60);

// In the notes' place for the build.
constexpr uint64_t kRunIsCut = 1;

LastRun NotesOn(const ShardOutcomes& groups, GroupId group) {
  const auto notes = groups.find(NotesIdOf(group));
  return notes == groups.end() ? LastRun() : notes->second.run;
}

absl::Status ReadJournalFile(Fiber& fiber, runtime::Disk& disk, const std::string& path,
                             ShardOutcomes& groups, uint64_t& size) {
  ASSIGN_OR_RETURN(const auto file, disk.Open(fiber, path, runtime::OpenMode::kRead));
  ASSIGN_OR_RETURN(size, file->Size(fiber));
  std::string bytes(size, '\0');
  RETURN_IF_ERROR(file->Read(fiber, 0, absl::MakeSpan(bytes)).status());
  ReadOutcomeRecords(bytes, groups);
  return absl::OkStatus();
}

absl::Status ReadJournalFiles(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                              ShardOutcomes& groups, JournalEnd::Position& end) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(fiber, directory));
  absl::Status status;
  for (const std::string& name : names) {
    uint64_t sequence = 0;
    if (!absl::SimpleAtoi(name, &sequence)) continue;
    end.sequence = std::max(end.sequence, sequence);
    status.Update(ReadJournalFile(fiber, disk, PathIn(directory, name), groups, end.bytes));
  }
  return status;
}

}  // namespace

absl::Status ReadOutcomeJournal(Fiber& fiber, runtime::Disk& disk,
                                const std::string& shard_directory, ShardOutcomes& groups) {
  JournalEnd::Position end;
  return ReadJournalFiles(fiber, disk, PathIn(shard_directory, "outcomes"), groups, end);
}

raft::Index LastApplied(const ShardOutcomes& groups, GroupId group) {
  const auto known = groups.find(group);
  if (known == groups.end() || known->second.outcomes.empty()) return raft::Index(0);
  const raft::Index last = known->second.end() - 1;
  return last.value() > NotesOn(groups, group).confirmed ? last : raft::Index(0);
}

OutcomeJournal::OutcomeJournal(runtime::Environment& environment, std::string shard_directory)
    : environment_(environment),
      shard_directory_(std::move(shard_directory)),
      directory_(PathIn(shard_directory_, "outcomes")) {}

void OutcomeJournal::Load(Fiber& fiber) {
  crashes_.Load(fiber);
  JournalEnd::Position end;
  const absl::Status status = ReadJournalFiles(fiber, environment_.disk, directory_, groups_, end);
  sequence_ = end.sequence;
  if (!absl::IsNotFound(status)) Note(status);
  const auto is_unclean = [](const auto& group) {
    return group.second.run.machine_version != 0 && group.second.run.has_stopped == 0;
  };
  if (!records_outcomes_ || std::ranges::any_of(groups_, is_unclean))
    crashes_.WatchCalls(fiber.now() + kWatchedCallsTime);
  const auto has_build = [](const auto& group) { return group.second.run.build != 0; };
  if (std::ranges::none_of(groups_, has_build)) return;
  if (!end_.Load(fiber, end) || !status.ok()) MarkRunsAsCut();
}

// The mark must last until a later process has applied the log, however many are refused before.
void OutcomeJournal::MarkRunsAsCut() {
  std::vector<GroupId> cut;
  for (const auto& [id, group] : groups_) {
    if (group.run.machine_version != 0 && group.run.has_stopped == 0) cut.push_back(id);
  }
  for (const GroupId id : cut) groups_[NotesIdOf(id)].run.build = kRunIsCut;
}

void OutcomeJournal::NoteRunIsWhole(GroupId group) {
  LastRun notes = NotesOn(groups_, group);
  if (std::exchange(notes.build, 0) == kRunIsCut) SetRun(NotesIdOf(group), notes);
}

bool OutcomeJournal::HasWholeRun(GroupId group) const {
  const auto known = groups_.find(group);
  if (known == groups_.end()) return false;
  const LastRun& run = known->second.run;
  return run.has_stopped != 0 || (run.build != 0 && NotesOn(groups_, group).build != kRunIsCut);
}

void OutcomeJournal::SyncRuns(Fiber& fiber) {
  // One sync serves all groups that wait for it.
  while (is_maintaining_) fiber.SleepFor(kJournalTurnPause);
  if (wants_sync_ && is_complete_) Maintain(fiber);
}

void OutcomeJournal::Maintain(Fiber& fiber) {
  while (is_maintaining_) fiber.SleepFor(kJournalTurnPause);
  is_maintaining_ = true;
  const absl::Cleanup end_turn = [this] { is_maintaining_ = false; };
  crashes_.Maintain(fiber);
  if (!is_written_) return;
  if (!is_complete_ || offset_ > 2 * head_bytes_ + kJournalGrowthBytes) Note(BeginFile(fiber));
  if (tracks_length_ && end_.Create(fiber) && is_complete_) end_.Set({sequence_, offset_});
  if (is_complete_ && std::exchange(wants_sync_, false)) Note(file_->DataSync(fiber));
  if (is_complete_) has_warned_ = false;
}

absl::Status OutcomeJournal::BeginFile(Fiber& fiber) {
  runtime::Disk& disk = environment_.disk;
  RETURN_IF_ERROR(disk.CreateDirectory(fiber, directory_));
  ASSIGN_OR_RETURN(const std::vector<std::string> older, disk.List(fiber, directory_));
  const std::string path = absl::StrCat(directory_, "/", absl::Dec(++sequence_, absl::kZeroPad16));
  ASSIGN_OR_RETURN(auto file, disk.Open(fiber, path, runtime::OpenMode::kCreate));
  // Nothing suspends from here to the switch, so no record falls between the two files.
  std::string head;
  for (const auto& [id, group] : groups_) {
    AppendOutcomeRecord(id, group.run, group.first, group.outcomes, head);
  }
  if (absl::Status status = file->WriteToCache(0, head); !status.ok()) {
    disk.Remove(fiber, path).IgnoreError();
    return status;
  }
  file_ = std::move(file);
  offset_ = head_bytes_ = head.size();
  is_complete_ = true;
  end_.Set({sequence_, offset_});
  absl::Status status =
      older.empty() ? disk.SyncDirectory(fiber, shard_directory_) : file_->DataSync(fiber);
  status.Update(disk.SyncDirectory(fiber, directory_));
  // Also after a failure, or every attempt on a full disk would leave a file.
  for (const std::string& name : older) disk.Remove(fiber, PathIn(directory_, name)).IgnoreError();
  return status;
}

void OutcomeJournal::Record(GroupId group, raft::Index from, std::span<const EntryOutcome> added) {
  GroupOutcomes& known = groups_[group];
  known.ReplaceFrom(from, added);
  if (!is_complete_) return;
  buffer_.clear();
  AppendOutcomeRecord(group, known.run, from, added, buffer_);
  Note(file_->WriteToCache(std::exchange(offset_, offset_ + buffer_.size()), buffer_));
  if (is_complete_) end_.Set({sequence_, offset_});
}

void OutcomeJournal::DropUpTo(GroupId group, raft::Index index) {
  groups_[group].DropUpTo(index);
  crashes_.Erase(group, [&](const CrashRecord& record) {
    return record.index > 0 && record.index <= index.value();
  });
}

void OutcomeJournal::SetRun(GroupId group, const LastRun& run) {
  GroupOutcomes& known = groups_[group];
  if (known.run == run) return;
  wants_sync_ |= known.run.build != run.build || known.run.has_stopped != run.has_stopped ||
                 known.run.outvoted != run.outvoted;
  known.run = run;
  Record(group, known.end(), {});
}

void OutcomeJournal::NoteLearned(GroupId group, raft::Index index) {
  LastRun notes = NotesOn(groups_, group);
  notes.confirmed = std::max(notes.confirmed, index.value());
  SetRun(NotesIdOf(group), notes);
}

void OutcomeJournal::SetConflict(GroupId group, const LogConflict& conflict) {
  is_written_ = true;
  LastRun notes = NotesOn(groups_, group);
  notes.outvoted = {conflict.index.value(), conflict.leader.value()};
  SetRun(NotesIdOf(group), notes);
}

LogConflict OutcomeJournal::ConflictOf(GroupId group) const {
  const OutvotedState stored = NotesOn(groups_, group).outvoted;
  return {raft::Index(stored.index), NodeId(stored.hash)};
}

void OutcomeJournal::Note(const absl::Status& status) {
  if (status.ok()) return;
  is_complete_ = false;
  end_.Set({});
  if (std::exchange(has_warned_, true)) return;
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "replay.journal_failed",
                          {{"error", status.ToString()},
                           {"advice",
                            "check the disk, and stop this member with SIGTERM before you change "
                            "its program: a replay may not be verifiable"}});
}

}  // namespace lockstep::replica
