#include "framework/log/sync_mark.h"

#include <cstring>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/log/log_read.h"
#include "framework/runtime/file_origin.h"
#include "framework/runtime/open_or_create.h"

namespace lockstep::replica {
namespace {

constexpr Duration kMarkRetryPause = Seconds(1);

struct SyncMarkHeader final {
  uint64_t batch;
  uint64_t origin;
  uint64_t ballot_count;
  uint64_t ballots_checksum;
  uint64_t checksum;  // of all before
};

struct StoredBallot final {
  uint64_t group;
  uint64_t term;
  uint64_t vote;
};

// No segment has the sequence 0.
uint64_t SyncMarkSeed(const LogIdentity& identity) { return PlaceSeed(identity, 0, 0); }

bool HasOtherOrigin(Fiber& fiber, runtime::Disk& disk, const std::string& path, uint64_t origin) {
  if (origin == 0) return false;
  const auto file = disk.Open(fiber, path, runtime::OpenMode::kRead);
  const uint64_t found = file.ok() ? runtime::OriginOf(fiber, **file) : 0;
  return found != 0 && found != origin;
}

// Without its mark, a log that has lost its end passes for intact. One failed call must not do
// that.
absl::StatusOr<SegmentBytes> ReadMarkFile(Fiber& fiber, runtime::Disk& disk,
                                          const std::string& path) {
  constexpr int kMarkReadAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<SegmentBytes> file = ReadSegmentFile(fiber, disk, path);
    if (file.ok() || absl::IsNotFound(file.status()) || attempt == kMarkReadAttempts) return file;
  }
}

}  // namespace

bool IsSyncMarkName(std::string_view name) {
  return name == kSyncMarkNames[0] || name == kSyncMarkNames[1];
}

std::optional<SyncMark> DecodeSyncMark(const LogIdentity& identity, std::string_view bytes) {
  SyncMarkHeader header{};
  if (bytes.size() < sizeof(header)) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof(header));
  bytes.remove_prefix(sizeof(header));
  if (header.checksum != HeaderChecksum(header, SyncMarkSeed(identity))) return std::nullopt;
  if (header.ballot_count > bytes.size() / sizeof(StoredBallot)) return std::nullopt;
  bytes = bytes.substr(0, header.ballot_count * sizeof(StoredBallot));
  if (header.ballots_checksum != base::Checksum64(bytes)) return std::nullopt;
  SyncMark mark;
  mark.batch = header.batch;
  mark.origin = header.origin;
  for (; !bytes.empty(); bytes.remove_prefix(sizeof(StoredBallot))) {
    StoredBallot stored{};
    std::memcpy(&stored, bytes.data(), sizeof(stored));
    raft::HardState& ballot = mark.ballots[GroupId(stored.group)];
    ballot.term = raft::Term(stored.term);
    ballot.vote = NodeId(stored.vote);
  }
  return mark;
}

SyncMark ReadSyncMark(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                      const LogIdentity& identity) {
  SyncMark newest;
  std::string unreadable;
  for (const char* name : kSyncMarkNames) {
    const std::string path = PathIn(directory, name);
    const absl::StatusOr<SegmentBytes> file = ReadMarkFile(fiber, disk, path);
    if (absl::IsNotFound(file.status())) continue;
    std::optional<SyncMark> mark = file.ok() ? DecodeSyncMark(identity, file->bytes) : std::nullopt;
    if (!mark && (!file.ok() || !file->unreadable.empty())) unreadable = path;
    if (!mark || mark->batch <= newest.batch) continue;
    newest = *std::move(mark);
    newest.is_copy = HasOtherOrigin(fiber, disk, path, newest.origin);
  }
  newest.unreadable = std::move(unreadable);
  return newest;
}

absl::Status FlushSyncMark(Fiber& fiber, runtime::Disk& disk, const std::string& directory) {
  for (const char* name : kSyncMarkNames) {
    ASSIGN_OR_RETURN(const auto file,
                     disk.Open(fiber, PathIn(directory, name), runtime::OpenMode::kReadWrite));
    RETURN_IF_ERROR(file->DataSync(fiber));
  }
  return absl::OkStatus();
}

absl::Status RemoveSyncMark(Fiber& fiber, runtime::Disk& disk, const std::string& directory) {
  for (const char* name : kSyncMarkNames) {
    const absl::Status removed = disk.Remove(fiber, PathIn(directory, name));
    if (!absl::IsNotFound(removed)) RETURN_IF_ERROR(removed);
  }
  return disk.SyncDirectory(fiber, directory);
}

SyncMarkWriter::SyncMarkWriter(runtime::Environment& environment, const std::string& directory,
                               const LogIdentity& identity)
    : environment_(environment), directory_(directory), identity_(identity) {
  for (size_t i = 0; i < copies_.size(); ++i)
    copies_[i].path = PathIn(directory, kSyncMarkNames[i]);
}

void SyncMarkWriter::Open(Fiber& fiber, uint64_t last_batch) {
  for (Copy& copy : copies_) copy.status = OpenCopy(fiber, copy);
  if (copies_.front().origin == 0) return;
  const SyncMark found = ReadSyncMark(fiber, environment_.disk, directory_, identity_);
  if (!found.is_copy || found.batch <= last_batch) return;
  environment_.trace.Emit(
      runtime::TraceLevel::kWarning, "log.copied_while_written",
      {{"last_batch", last_batch},
       {"missing_batches", found.batch - last_batch},
       {"advice",
        "this copy lacks the last writes of its original; if that was not in use while it was "
        "copied, the copy is incomplete or the original is damaged"}});
  for (Copy& copy : copies_) copy.status = ResetCopy(fiber, copy);
}

absl::Status SyncMarkWriter::OpenCopy(Fiber& fiber, Copy& copy) {
  ASSIGN_OR_RETURN(copy.file, runtime::OpenOrCreate(fiber, environment_.disk, copy.path));
  copy.origin = runtime::OriginOf(fiber, *copy.file);
  return absl::OkStatus();
}

// After a failed fsync, the same blocks may never take a write again (decision 37).
absl::Status SyncMarkWriter::ResetCopy(Fiber& fiber, Copy& copy) {
  copy.has_ballots = false;
  RETURN_IF_ERROR(OpenCopy(fiber, copy));
  RETURN_IF_ERROR(copy.file->Truncate(fiber, 0));
  return environment_.disk.SyncDirectory(fiber, directory_);
}

void SyncMarkWriter::SetBallot(GroupId group, const raft::HardState& state) {
  if (state.term == raft::Term(0)) return;
  raft::HardState& known = mark_.ballots[group];
  if (known.term == state.term && known.vote == state.vote) return;
  known = state;
  for (Copy& copy : copies_) copy.has_ballots = false;
}

void SyncMarkWriter::Advance(uint64_t batch) {
  CHECK_GE(batch, mark_.batch);
  mark_.batch = batch;
  changed_.Set();
  Copy& copy = copies_[active_];
  if (!copy.status.ok()) return;
  std::string bytes(sizeof(SyncMarkHeader), '\0');
  if (!std::exchange(copy.has_ballots, true)) {
    for (const auto& [group, ballot] : mark_.ballots) {
      const StoredBallot stored{group.value(), ballot.term.value(), ballot.vote.value()};
      bytes.append(reinterpret_cast<const char*>(&stored), sizeof(stored));
    }
    copy.ballots_checksum =
        base::Checksum64(std::string_view(bytes).substr(sizeof(SyncMarkHeader)));
  }
  SyncMarkHeader header{batch, copy.origin, mark_.ballots.size(), copy.ballots_checksum, 0};
  header.checksum = HeaderChecksum(header, SyncMarkSeed(identity_));
  std::memcpy(bytes.data(), &header, sizeof(header));
  copy.status = copy.file->WriteToCache(0, bytes);
}

void SyncMarkWriter::Run(Fiber& fiber, Duration delay) {
  bool has_failed = false;
  for (;;) {
    changed_.Wait(fiber);
    fiber.SleepFor(has_failed ? kMarkRetryPause : delay);
    changed_.Reset();
    Copy& copy = copies_[std::exchange(active_, 1 - active_)];
    if (copy.status.ok()) copy.status = copy.file->DataSync(fiber);
    const bool has_warned = std::exchange(has_failed, !copy.status.ok());
    if (!has_failed) continue;
    if (!has_warned) {
      environment_.trace.Emit(
          runtime::TraceLevel::kWarning, "log.mark_failed",
          {{"error", copy.status.ToString()},
           {"advice", "check the disk: corruption at the end of the log may go unnoticed"}});
    }
    if (absl::IsUnimplemented(copy.status)) return;
    Advance(mark_.batch);
    copy.status = ResetCopy(fiber, copy);
  }
}

}  // namespace lockstep::replica
