#include "framework/log/log_keeper.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/log/log_names.h"
#include "framework/log/mutants.h"

namespace lockstep::replica {
namespace {

constexpr limits::TunableCap kPrewriteCap{"log.prewrite_chunk_bytes", 4096, 65'536};

}  // namespace

namespace {
constexpr size_t kHeaderPageBytes = 4096;
constexpr Duration kFailurePause = Seconds(1);
constexpr limits::Tunable<size_t> kWaitingDropsMax{"log.waiting_drops", 3, 0, 2};
// The device makes the log's own data syncs wait for the zeros that it is writing.
constexpr limits::Tunable<uint64_t> kUnsyncedZerosMax{"log.unsynced_zero_bytes", uint64_t{1} << 20,
                                                      16'384, 131'072};
}  // namespace

using runtime::File;
using runtime::OpenMode;

SegmentKeeper::SegmentKeeper(runtime::Environment& environment, const LogOptions& options)
    : environment_(environment),
      options_(options),
      spare_path_(PathIn(options.directory, kSpareName)) {}

std::string SegmentKeeper::Path(uint64_t sequence) const {
  return PathIn(options_.directory, SegmentName(sequence));
}

absl::Status SegmentKeeper::SyncNewName(Fiber& fiber) {
  // Planted bug M24: the segment's batches are acknowledged under a name that a power loss undoes.
  if (mutant::Enabled(mutant::kM24SegmentDirectoryNotSynced)) return absl::OkStatus();
  return environment_.disk.SyncDirectory(fiber, options_.directory);
}

absl::StatusOr<SegmentFile> SegmentKeeper::Take(Fiber& fiber, uint64_t sequence) {
  if (wanted_ == sequence) wanted_.reset();
  while (prepared_ && prepared_->sequence == sequence && !prepared_->file) named_.Wait(fiber);
  SegmentFile taken;
  if (prepared_ && prepared_->sequence == sequence) {
    taken = {std::move(prepared_->file), /*grows=*/false};
    prepared_.reset();
  } else {
    ASSIGN_OR_RETURN(taken.file, Create(fiber, sequence));
  }
  return taken;
}

absl::StatusOr<std::unique_ptr<File>> SegmentKeeper::Create(Fiber& fiber, uint64_t sequence) {
  auto file = environment_.disk.Open(fiber, Path(sequence), OpenMode::kCreate);
  if (absl::IsAlreadyExists(file.status())) {
    // Left by an attempt that failed, or by recovery.
    file = environment_.disk.Open(fiber, Path(sequence), OpenMode::kReadWrite);
    if (file.ok()) RETURN_IF_ERROR((*file)->Truncate(fiber, 0));
  }
  if (!file.ok()) return file.status();
  RETURN_IF_ERROR(SyncNewName(fiber));
  return file;
}

void SegmentKeeper::Prepare(uint64_t sequence) {
  if (prepared_ && prepared_->sequence == sequence) return;
  wanted_ = sequence;
  work_.WakeAll();
}

void SegmentKeeper::Drop(uint64_t sequence) {
  // Segments also go by age, and those must not pile up here.
  const Duration wait = std::min(options_.recycling_wait, options_.kept_for_max / 8);
  Queue({sequence, true, environment_.scheduler.now() + wait});
}

void SegmentKeeper::Discard(uint64_t sequence) {
  // Older segments have to go first, so they wait no longer.
  for (Gone& older : drops_) older = {older.sequence, false, MonoTime()};
  spare_discarded_ = true;
  Queue({sequence, false, MonoTime()});
}

void SegmentKeeper::Queue(const Gone& gone) {
  if (!drops_.empty()) CHECK_EQ(gone.sequence, drops_.back().sequence + 1);
  drops_.push_back(gone);
  work_.WakeAll();
}

MonoTime SegmentKeeper::NextDrop() const {
  if (drops_.empty()) return kNoDeadline;
  const bool may_wait = (spare_ || spare_recycled_) && drops_.size() <= kWaitingDropsMax();
  return may_wait ? drops_.front().kept_until : MonoTime();
}

void SegmentKeeper::Run(Fiber& fiber) {
  for (;;) {
    while (fiber.now() < NextDrop() && !wanted_) work_.Wait(fiber, NextDrop());
    const absl::Status status = Work(fiber);
    if (status.ok()) continue;
    environment_.trace.Emit(
        runtime::TraceLevel::kWarning, "log.keeper",
        {{"error", std::string_view(status.message().data(), status.message().size())}});
    // Whatever state they are in, nobody relies on the spare and the prepared file.
    spare_.reset();
    spare_recycled_ = false;
    prepared_.reset();
    wanted_.reset();
    named_.WakeAll();
    spare_spoiled_ = true;
    (void)RemoveSpoiled(fiber);
    const bool is_full = absl::IsResourceExhausted(status);
    fiber.SleepFor(is_full ? options_.no_space_pause : kFailurePause);
  }
}

// What a failed data sync dropped, the next one of the same file would not miss
// (docs/decisions/0037-want-of-space-at-a-data-sync.md). Besides, the file takes room.
absl::Status SegmentKeeper::RemoveSpoiled(Fiber& fiber) {
  if (!spare_spoiled_) return absl::OkStatus();
  const absl::Status removed = environment_.disk.Remove(fiber, spare_path_);
  if (!removed.ok() && !absl::IsNotFound(removed)) return removed;
  spare_spoiled_ = false;
  return absl::OkStatus();
}

absl::Status SegmentKeeper::Work(Fiber& fiber) {
  if (std::exchange(spare_discarded_, false)) {
    spare_.reset();
    spare_recycled_ = false;
    spare_spoiled_ = true;
    return RemoveSpoiled(fiber);
  }
  if (NextDrop() <= fiber.now()) return DropOldest(fiber);
  if (!spare_) return FillSpare(fiber);
  return NameSpare(fiber);
}

absl::Status SegmentKeeper::DropOldest(Fiber& fiber) {
  const uint64_t sequence = drops_.front().sequence;
  // One at a time and each made durable: a power loss never leaves a gap in the sequence.
  const bool recycle = drops_.front().is_reusable && !spare_ && !spare_recycled_;
  const absl::Status done = recycle ? environment_.disk.Rename(fiber, Path(sequence), spare_path_)
                                    : environment_.disk.Remove(fiber, Path(sequence));
  if (!done.ok() && !absl::IsNotFound(done)) return done;
  RETURN_IF_ERROR(environment_.disk.SyncDirectory(fiber, options_.directory));
  drops_.pop_front();
  if (recycle && done.ok()) {
    spare_recycled_ = true;
    ++recycled_;
  }
  return absl::OkStatus();
}

absl::Status SegmentKeeper::FillSpare(Fiber& fiber) {
  RETURN_IF_ERROR(RemoveSpoiled(fiber));
  auto file = environment_.disk.Open(fiber, spare_path_,
                                     spare_recycled_ ? OpenMode::kReadWrite : OpenMode::kCreate);
  const bool is_left_over = absl::IsAlreadyExists(file.status());
  if (is_left_over) file = environment_.disk.Open(fiber, spare_path_, OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  // A segment that was not begun must not look like one whose beginning cannot be read.
  if (spare_recycled_ || is_left_over) {
    RETURN_IF_ERROR((*file)->Write(fiber, 0, std::string(kHeaderPageBytes, '\0')));
  }
  // What a recycled file holds is as good as zeros: it does not pass for this segment's.
  ASSIGN_OR_RETURN(uint64_t filled, (*file)->Size(fiber));
  const std::string zeros(kPrewriteCap(options_.prewrite_chunk_bytes), '\0');
  uint64_t synced = filled;
  while (filled < options_.segment_bytes) {
    if (filled - synced >= kUnsyncedZerosMax()) {
      RETURN_IF_ERROR((*file)->DataSync(fiber));
      synced = filled;
    }
    const uint64_t chunk = std::min<uint64_t>(zeros.size(), options_.segment_bytes - filled);
    RETURN_IF_ERROR((*file)->Write(fiber, filled, {zeros.data(), chunk}));
    filled += chunk;
    fiber.SleepFor(options_.prewrite_pause);
  }
  RETURN_IF_ERROR((*file)->DataSync(fiber));
  spare_ = *std::move(file);
  spare_recycled_ = false;
  return absl::OkStatus();
}

absl::Status SegmentKeeper::NameSpare(Fiber& fiber) {
  CHECK(wanted_.has_value()) << "the keeper works although nothing is due";
  const uint64_t sequence = *wanted_;
  wanted_.reset();
  prepared_ = Prepared{sequence, nullptr};
  RETURN_IF_ERROR(environment_.disk.Rename(fiber, spare_path_, Path(sequence)));
  RETURN_IF_ERROR(SyncNewName(fiber));
  prepared_->file = std::move(spare_);
  named_.WakeAll();
  return absl::OkStatus();
}

}  // namespace lockstep::replica
