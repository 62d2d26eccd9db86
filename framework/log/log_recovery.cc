#include "framework/log/log_recovery.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/log/flipped_bit.h"
#include "framework/log/log_names.h"
#include "framework/log/log_read.h"
#include "framework/log/log_replay.h"
#include "framework/log/log_scan.h"
#include "framework/log/log_seal.h"
#include "framework/log/marks.h"
#include "framework/log/mutants.h"
#include "framework/log/sync_mark.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

absl::Status Damaged(absl::string_view path, uint64_t offset, absl::string_view what) {
  return absl::DataLossError(absl::StrCat(path, " at offset ", offset, ": ", what));
}

// Whether a batch was begun after the intact ones. What a recycled file held before does not count.
bool EndsInBrokenBatch(const ScannedSegment& segment, std::string_view bytes) {
  if (segment.batches.empty()) return segment.begun || segment.holds_batches || segment.garbled;
  BatchHeader header{};
  bytes.copy(reinterpret_cast<char*>(&header), sizeof(header), segment.end);
  const bool is_older = header.batch > 0 && header.batch < segment.first_batch;
  return (header.magic == kBatchMagic || header.magic == kSealedBatchMagic) && !is_older;
}

// Whether what follows the intact batches could come from copying the file while it was written.
// The copy then has a size that the file once had, and sees a write in progress page by page.
bool MayEndAsCopied(uint64_t place_seed, const ScannedSegment& segment, std::string_view bytes) {
  constexpr uint64_t kCachePageBytes = 4096;
  if (bytes.size() % kLogAlignment != 0) return false;
  BatchHeader header{};
  const uint64_t body = segment.end + sizeof(header);
  if (bytes.size() < body) return true;
  std::memcpy(&header, bytes.data() + segment.end, sizeof(header));
  const uint64_t next_page = (segment.end / kCachePageBytes + 1) * kCachePageBytes;
  // A recycled file may hold anything there, except the header of the next batch.
  if (header.checksum != HeaderChecksum(header, place_seed)) {
    return body > next_page || !segment.begun ||
           header.batch != segment.first_batch + segment.batches.size();
  }
  const uint64_t end = body + header.body_bytes;
  if (end > bytes.size()) return true;
  if (end <= next_page) return false;
  const auto is_zero = [](std::string_view part) {
    return part.find_first_not_of('\0') == std::string_view::npos;
  };
  // Where only zeros follow, a page that was not written yet has zeros too.
  for (uint64_t page = next_page; page < end; page += kCachePageBytes) {
    if (is_zero(bytes.substr(page, kCachePageBytes))) return true;
  }
  return !is_zero(bytes.substr(end));
}

// Reads the segments in order, trusting nothing; changes files only once all of it made sense.
class Recovery final {
 public:
  Recovery(runtime::Disk& disk, const std::string& directory, const LogIdentity& identity,
           const runtime::Cipher* cipher)
      : disk_(disk),
        directory_(directory),
        identity_(identity),
        opener_(cipher),
        replay_(log_.groups) {}

  absl::StatusOr<RecoveredLog> Run(Fiber& fiber, bool seals) {
    ASSIGN_OR_RETURN(std::vector<uint64_t> sequences, ListSegments(fiber));
    const absl::Status read = ReadSegments(fiber, sequences);
    RETURN_IF_ERROR(CheckMarkIsKnown(read));
    RETURN_IF_ERROR(read);
    if (seals) RETURN_IF_ERROR(Seal(fiber, sequences));
    return std::move(log_);
  }

 private:
  // Takes the outdated ones out of `sequences`.
  absl::Status ReadSegments(Fiber& fiber, std::vector<uint64_t>& sequences) {
    ASSIGN_OR_RETURN(const size_t restart, FindRestart(fiber, sequences));
    log_.outdated.assign(sequences.begin(), sequences.begin() + static_cast<ptrdiff_t>(restart));
    sequences.erase(sequences.begin(), sequences.begin() + static_cast<ptrdiff_t>(restart));
    for (size_t i = 1; i < sequences.size(); ++i) {
      if (sequences[i] == sequences[i - 1] + 1) continue;
      return Damaged(Path(sequences[i - 1] + 1), 0, "the file is missing");
    }
    for (size_t i = 0; i < sequences.size(); ++i) {
      ASSIGN_OR_RETURN(SegmentBytes file, ReadSegmentFile(fiber, disk_, Path(sequences[i])));
      std::string& bytes = file.bytes;
      ASSIGN_OR_RETURN(const ScannedSegment segment,
                       ScanAndCorrect(fiber, sequences[i], sequences, bytes));
      RETURN_IF_ERROR(CheckDamage(sequences[i], segment, file));
      may_end_as_copied_ &=
          MayEndAsCopied(PlaceSeed(identity_, sequences[i], segment.end), segment, bytes);
      ends_broken_ = EndsInBrokenBatch(segment, bytes) || (ends_broken_ && !segment.begun);
      // A header without a batch is where a crash left the first write of a segment. Keeping it
      // would leave a log that begins with nothing, once the older segments are dropped.
      const bool is_empty = segment.batches.empty() && i > 0 && i + 1 == sequences.size();
      if (segment.begun && !is_empty) {
        RETURN_IF_ERROR(CheckStart(sequences[i], i == 0, segment));
        RETURN_IF_ERROR(ReplayBatches(sequences[i], segment));
        tail_unreadable_ = file.UnreadableWithin(segment.end, bytes.size());
        marks::Sometimes(bytes.find_first_not_of('\0', segment.end) != std::string::npos,
                         kMarkTornTail);
        newest_bytes_ = std::move(bytes);
        newest_bytes_.resize(segment.end);
      } else {
        RETURN_IF_ERROR(CheckNotBegun(sequences[i], sequences));
      }
    }
    // What is merely torn can be read. (In older segments the next one tells that nothing follows.)
    if (tail_unreadable_) {
      return Damaged(Path(log_.segments.newest()), end_,
                     "the medium does not give back what may be there");
    }
    RETURN_IF_ERROR(CheckEnd());
    return replay_.Finish();
  }

  // The error is not DATA_LOSS, which would start a repair: that needs the mark's votes.
  absl::Status CheckMarkIsKnown(const absl::Status& read) const {
    const bool needs_mark = read.ok() ? ends_broken_ : absl::IsDataLoss(read);
    if (mark_.unreadable.empty() || !needs_mark) return absl::OkStatus();
    marks::Reach({"log.unreadable_mark_refused"});
    return absl::FailedPreconditionError(absl::StrCat(
        mark_.unreadable, " cannot be read, and the log may have lost acknowledged writes (",
        read.ok() ? "its last batch is torn or corrupt" : read.message(),
        "); make that file readable, replace the member or restore a backup: see "
        "docs/operations/storage.md, \"The end of the log\""));
  }

  std::string Path(uint64_t sequence) const { return PathIn(directory_, SegmentName(sequence)); }

  absl::StatusOr<std::vector<uint64_t>> ListSegments(Fiber& fiber) {
    ASSIGN_OR_RETURN(std::vector<std::string> names, disk_.List(fiber, directory_));
    if (std::ranges::any_of(names, IsSyncMarkName)) {
      mark_ = ReadSyncMark(fiber, disk_, directory_, identity_);
      // If a writer is running, the mark must be older than the list.
      ASSIGN_OR_RETURN(names, disk_.List(fiber, directory_));
    }
    std::vector<uint64_t> sequences;
    for (const std::string& name : names) {
      if (const auto sequence = SequenceOf(name)) sequences.push_back(*sequence);
    }
    std::sort(sequences.begin(), sequences.end());
    return sequences;
  }

  // The place of the newest segment that begins the log anew; 0 if none does.
  absl::StatusOr<size_t> FindRestart(Fiber& fiber, const std::vector<uint64_t>& sequences) {
    for (size_t i = sequences.size(); i-- > 1;) {
      SegmentHeader header{};
      ASSIGN_OR_RETURN(const auto start,
                       ReadSegmentStart(fiber, disk_, Path(sequences[i]), sizeof(header)));
      if (!start) continue;
      std::memcpy(&header, start->data(), sizeof(header));
      if (!BeginsAnew(header, sequences[i])) continue;
      // A torn one was never there.
      ASSIGN_OR_RETURN(const SegmentBytes whole, ReadSegmentFile(fiber, disk_, Path(sequences[i])));
      ASSIGN_OR_RETURN(const ScannedSegment segment,
                       ScanSegment(identity_, sequences[i], 0, whole.bytes));
      if (!segment.batches.empty()) return i;
    }
    return size_t{0};
  }

  // A correction counts only in the log's last batch, because Seal rewrites only that segment.
  absl::StatusOr<ScannedSegment> ScanAndCorrect(Fiber& fiber, uint64_t sequence,
                                                const std::vector<uint64_t>& sequences,
                                                std::string& bytes) {
    ASSIGN_OR_RETURN(ScannedSegment segment,
                     ScanSegment(identity_, sequence, log_.last_batch + 1, bytes));
    if (!CorrectLastBatch(identity_, sequence, segment, bytes)) return segment;
    SegmentHeader header{};
    std::memcpy(&header, bytes.data(), sizeof(header));
    // FindRestart has passed it over, and it must not be replayed on top of older segments.
    if (BeginsAnew(header, sequence) && sequence != sequences.front()) return segment;
    if (sequence != sequences.back()) {
      ASSIGN_OR_RETURN(const auto next,
                       ReadSegmentStart(fiber, disk_, Path(sequence + 1), sizeof(header)));
      if (next && next->find_first_not_of('\0') != std::string::npos) return segment;
    }
    marks::Reach({"log.bit_corrected"});
    log_.has_corrected_bit = true;
    return ScanSegment(identity_, sequence, log_.last_batch + 1, bytes);
  }

  absl::Status CheckEnd() const {
    if (log_.last_batch >= mark_.batch) return absl::OkStatus();
    if (mark_.is_copy && may_end_as_copied_ && log_.last_batch > 0) return absl::OkStatus();
    if (mutant::Enabled(mutant::kM22DamageTakenForTornTail)) return absl::OkStatus();
    marks::Reach({"log.lost_end_found"});
    return absl::DataLossError(absl::StrCat(
        directory_, " has lost its end: batches ", log_.last_batch + 1, " to ", mark_.batch,
        " were synced, but are damaged or missing (only without peers, deleting SYNCED.* there "
        "accepts the loss: see docs/operations/storage.md, \"The end of the log\")"));
  }

  absl::Status CheckDamage(uint64_t sequence, const ScannedSegment& segment,
                           const SegmentBytes& file) const {
    // Whether it was begun, nobody can say; or it was, and what it held, nobody can say.
    const bool is_touched = segment.begun || segment.holds_batches || segment.garbled;
    const bool unknown =
        file.UnreadableWithin(0, sizeof(SegmentHeader)) || (is_touched && !file.unreadable.empty());
    if (segment.batches.empty() && unknown) {
      return Damaged(Path(sequence), 0, "the medium does not give back all of it");
    }
    if (!segment.later || mutant::Enabled(mutant::kM25ReplayPastGap)) return absl::OkStatus();
    if (mutant::Enabled(mutant::kM22DamageTakenForTornTail)) return absl::OkStatus();
    marks::Reach(kMarkDamageRefused);
    return Damaged(Path(sequence), segment.end,
                   absl::StrCat("damaged, although batch ", segment.later->batch, " at offset ",
                                segment.later->offset, " was written after it"));
  }

  absl::Status CheckNotBegun(uint64_t sequence, const std::vector<uint64_t>& sequences) const {
    // The newest may have been prepared or torn while it was begun, and the oldest is dropped only
    // after that.
    if (sequence == sequences.back() && (sequences.size() > 1 || sequence == 1)) {
      return absl::OkStatus();
    }
    return Damaged(Path(sequence), 0, "the header of the segment is damaged");
  }

  absl::Status CheckStart(uint64_t sequence, bool oldest, const ScannedSegment& segment) const {
    if (oldest && sequence > 1 && segment.batches.empty()) {
      return Damaged(Path(sequence), segment.end, "damaged, and older segments are gone");
    }
    if (oldest && sequence > 1) return absl::OkStatus();
    if (segment.first_batch == log_.last_batch + 1) return absl::OkStatus();
    if (mutant::Enabled(mutant::kM25ReplayPastGap)) return absl::OkStatus();
    return Damaged(oldest ? Path(sequence) : Path(log_.segments.newest()), end_,
                   absl::StrCat("batches ", log_.last_batch + 1, " to ", segment.first_batch - 1,
                                " are damaged or missing"));
  }

  absl::Status ReplayBatches(uint64_t sequence, const ScannedSegment& segment) {
    log_.segments.Add(sequence);
    log_.segments.AddBytes(segment.end);
    log_.last_batch = segment.first_batch - 1;
    for (const ScannedBatch& batch : segment.batches) {
      const auto body = opener_.Open(sequence, batch);
      if (absl::IsFailedPrecondition(body.status())) return body.status();
      if (!body.ok()) return Damaged(Path(sequence), batch.offset, body.status().message());
      auto told = wire::DecodeLogBatch(*body);
      if (!told.ok()) return Damaged(Path(sequence), batch.offset, told.status().message());
      for (const wire::GroupRecord& record : told->records) {
        // (First: what contradicts itself is damage, and nothing to keep books of.)
        const absl::Status applied = replay_.Apply(record);
        if (!applied.ok()) return Damaged(Path(sequence), batch.offset, applied.message());
        log_.segments.Note(record);
      }
      log_.last_batch = batch.batch;
    }
    end_ = segment.end;
    return absl::OkStatus();
  }

  // Cuts what is behind the last batch, so that it cannot come back to life as batches that this
  // incarnation never saw, and makes durable what the dead one may have left in a cache.
  absl::Status Seal(Fiber& fiber, const std::vector<uint64_t>& sequences) {
    for (uint64_t sequence : sequences) {
      if (sequence < log_.segments.newest()) continue;
      if (sequence == log_.segments.newest()) {
        RETURN_IF_ERROR(WriteAnew(fiber, sequence));
        continue;
      }
      ASSIGN_OR_RETURN(const auto file,
                       disk_.Open(fiber, Path(sequence), runtime::OpenMode::kReadWrite));
      RETURN_IF_ERROR(file->Truncate(fiber, 0));
      RETURN_IF_ERROR(file->DataSync(fiber));
    }
    log_.next_sequence = log_.segments.newest() + 1;
    return absl::OkStatus();
  }

  // The newest segment may hold a batch whose data sync failed: the process stopped then, but the
  // kernel may show the batch and call it clean, and no sync of this file would ever write it
  // [fsyncgate; "Can applications recover from fsync failures?", ATC'20]. So its bytes go to a new
  // file, which takes its place when it is durable. They are the bytes that made sense: a disk need
  // not return the same ones again.
  absl::Status WriteAnew(Fiber& fiber, uint64_t sequence) {
    return WriteWholeSegment(fiber, disk_, directory_, sequence, newest_bytes_);
  }

  runtime::Disk& disk_;
  const std::string& directory_;
  const LogIdentity identity_;
  BatchOpener opener_;
  RecoveredLog log_;
  Replay replay_;
  uint64_t end_ = 0;          // of the batches in the newest begun segment so far
  std::string newest_bytes_;  // of that segment, up to there
  bool tail_unreadable_ = false;
  bool may_end_as_copied_ = true;
  bool ends_broken_ = false;
  SyncMark mark_;
};

}  // namespace

absl::Status WriteWholeSegment(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                               uint64_t sequence, absl::string_view bytes) {
  const std::string copy_path = PathIn(directory, kCopyName);
  ASSIGN_OR_RETURN(const bool left_over, disk.Exists(fiber, copy_path));
  marks::Sometimes(left_over, kMarkRecoveryInterrupted);
  if (left_over) RETURN_IF_ERROR(disk.Remove(fiber, copy_path));
  {
    ASSIGN_OR_RETURN(const auto copy, disk.Open(fiber, copy_path, runtime::OpenMode::kCreate));
    RETURN_IF_ERROR(copy->WriteAndSync(fiber, 0, bytes));
  }
  RETURN_IF_ERROR(disk.Rename(fiber, copy_path, PathIn(directory, SegmentName(sequence))));
  return disk.SyncDirectory(fiber, directory);
}

absl::StatusOr<RecoveredLog> RecoverLog(Fiber& fiber, runtime::Disk& disk,
                                        const std::string& directory, const LogIdentity& identity,
                                        const runtime::Cipher* cipher) {
  return Recovery(disk, directory, identity, cipher).Run(fiber, /*seals=*/true);
}

absl::StatusOr<RecoveredLog> ExamineLog(Fiber& fiber, runtime::Disk& disk,
                                        const std::string& directory, const LogIdentity& identity,
                                        const runtime::Cipher* cipher) {
  return Recovery(disk, directory, identity, cipher).Run(fiber, /*seals=*/false);
}

}  // namespace lockstep::replica
