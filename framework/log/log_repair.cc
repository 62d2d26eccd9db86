#include "framework/log/log_repair.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/log/log_read.h"
#include "framework/log/log_recovery.h"
#include "framework/log/log_replay.h"
#include "framework/log/log_scan.h"
#include "framework/log/log_seal.h"
#include "framework/log/sealed_repair.h"
#include "framework/log/sync_mark.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

constexpr absl::string_view kDamagedSuffix = ".damaged";

// The newest ballot of a group in an intact batch.
struct Ballot final {
  raft::HardState state;
  uint64_t batch = 0;
};

class LogMender final {
 public:
  LogMender(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
            const LogIdentity& identity, const std::vector<GroupId>& groups,
            const runtime::Cipher* cipher = nullptr, BatchSealer* sealer = nullptr)
      : fiber_(fiber),
        disk_(disk),
        directory_(directory),
        identity_(identity),
        opener_(cipher),
        sealer_(sealer) {
    // (Of which nothing may be left.)
    for (const GroupId group : groups) ballots_[group] = {};
  }

  absl::StatusOr<LogRepair> Run() {
    RETURN_IF_ERROR(ReadAll());
    RETURN_IF_ERROR(ReplayPrefix());
    RETURN_IF_ERROR(CheckBallots());
    LogRepair repair;
    repair.kept_batches = prefix_.size();
    repair.lost_batches = std::max(LastKnown() + 1, first_) - first_ - prefix_.size();
    RETURN_IF_ERROR(WriteAnew());
    RETURN_IF_ERROR(SetSegmentsAside(fiber_, disk_, directory_, sequences_));
    for (const uint64_t sequence : sequences_) {
      repair.set_aside.push_back(absl::StrCat(SegmentName(sequence), kDamagedSuffix));
    }
    return repair;
  }

 private:
  // Everything that is intact, by number; from the newest segment on that begins the log anew.
  absl::Status ReadAll() {
    ASSIGN_OR_RETURN(const std::vector<std::string> names, disk_.List(fiber_, directory_));
    for (const std::string& name : names) {
      if (const auto sequence = SequenceOf(name)) sequences_.push_back(*sequence);
    }
    std::sort(sequences_.begin(), sequences_.end());
    for (const uint64_t sequence : sequences_) RETURN_IF_ERROR(ReadOne(sequence));
    if (std::ranges::any_of(names, IsSyncMarkName))
      mark_ = ReadSyncMark(fiber_, disk_, directory_, identity_);
    if (!mark_.unreadable.empty()) return Unknown(mark_.unreadable + " cannot be read");
    if (sequences_.empty() || LastKnown() == 0)
      return absl::DataLossError("the log holds no intact batch");
    // Peers refuse a member whose batch numbers go back.
    batch_max_ = std::max(batch_max_, mark_.batch);
    if (!start_known_) first_ = batches_.empty() ? mark_.batch : batches_.begin()->first;
    if (tail_unreadable_ && mark_.batch <= LastIntact()) return Unknown("its end cannot be read");
    return absl::OkStatus();
  }

  uint64_t LastIntact() const { return batches_.empty() ? 0 : batches_.rbegin()->first; }
  uint64_t LastKnown() const { return std::max(LastIntact(), mark_.batch); }

  absl::Status ReadOne(uint64_t sequence) {
    ASSIGN_OR_RETURN(const SegmentBytes file,
                     ReadSegmentFile(fiber_, disk_, PathIn(directory_, SegmentName(sequence))));
    ASSIGN_OR_RETURN(const SegmentParts parts, ScanParts(identity_, sequence, file.bytes));
    const bool anew = parts.header && (parts.header->flags & kBeginsAnew) != 0 &&
                      !parts.batches.empty() &&
                      parts.batches.front().batch == parts.header->first_batch;
    if (anew) {
      batches_.clear();
      batch_max_ = 0;
    }
    if (anew || sequence == sequences_.front()) {
      start_known_ = parts.header.has_value() || sequence == 1;
      first_ = parts.header ? parts.header->first_batch : 1;
    }
    for (const ScannedBatch& batch : parts.batches) {
      batch_max_ = std::max(batch_max_, batch.batch);
      const absl::StatusOr<std::string_view> body = opener_.Open(sequence, batch);
      if (absl::IsFailedPrecondition(body.status())) return body.status();
      if (!body.ok()) continue;
      auto told = wire::DecodeLogBatch(*body);
      if (told.ok()) batches_[batch.batch] = *std::move(told);
    }
    for (const uint64_t number : parts.damaged) batch_max_ = std::max(batch_max_, number);
    NoteTail(parts, file);
    return absl::OkStatus();
  }

  // Whether something may be behind the last intact batch, and the medium does not say what.
  void NoteTail(const SegmentParts& parts, const SegmentBytes& file) {
    uint64_t end = 0;
    if (!parts.batches.empty()) {
      end = parts.batches.back().offset + sizeof(BatchHeader) + parts.batches.back().body.size();
      tail_unreadable_ = false;
    }
    tail_unreadable_ |= file.UnreadableWithin(end, file.bytes.size());
  }

  static absl::Status Unknown(absl::string_view why) {
    return absl::DataLossError(
        absl::StrCat("the log is damaged and what this node voted may be lost with it (", why,
                     "): replace this member, or restore a backup. Keep this directory until the "
                     "new member is ready: it may have the last copy"));
  }

  absl::Status ReplayPrefix() {
    Replay replay(groups_);
    // (What follows an unknown beginning is no beginning.)
    for (uint64_t number = first_; start_known_ && batches_.contains(number); ++number) {
      for (const wire::GroupRecord& record : batches_.at(number).records) {
        RETURN_IF_ERROR(replay.Apply(record));
      }
      prefix_.insert(number);
    }
    // Segments go when a later batch says that nobody needs them, and that may be among the lost.
    for (auto& [id, group] : groups_) {
      const bool has_gap =
          !group.entries.empty() && group.entries.front().index != group.snapshot.index + 1;
      if (has_gap) group.entries.clear();
    }
    return absl::OkStatus();
  }

  // The newest batch that is missing and may have changed a ballot that no intact one behind it
  // tells; 0: there is none.
  uint64_t LastUntold() const {
    // From a batch to another one.
    uint64_t from = 1;
    uint64_t to = start_known_ ? 0 : first_ - 1;
    uint64_t next = first_;
    for (const auto& [number, batch] : batches_) {
      if (number > next) {
        // (What was told before the log began, its first batch tells.)
        if (to == 0) from = next == first_ ? 1 : next;
        to = number - 1;
      }
      next = number + 1;
      if (batch.ballots_from == 0 || batch.ballots_from > to) continue;
      to = batch.ballots_from <= from ? 0 : batch.ballots_from - 1;
    }
    return to;
  }

  // A vote that nobody remembers might be given again to somebody else. So every group's ballot has
  // to be told behind what is missing.
  absl::Status CheckBallots() {
    // One that has begun and nothing else behind it is torn, and was never acknowledged.
    if (batch_max_ > LastKnown() + 1) return Unknown("its last batches are damaged");
    for (const auto& [number, batch] : batches_) {
      for (const wire::GroupRecord& record : batch.records) {
        Ballot& ballot = ballots_[record.group];
        if (record.hard_state) ballot = {*record.hard_state, number};
      }
    }
    for (const auto& [group, marked] : mark_.ballots) {
      Ballot& ballot = ballots_[group];
      if (ballot.batch < mark_.batch && ballot.state.term <= marked.term)
        ballot = {marked, mark_.batch};
    }
    const uint64_t untold = LastUntold();
    for (const auto& [group, ballot] : ballots_) {
      if (untold <= mark_.batch || ballot.batch > untold) continue;
      return Unknown(absl::StrCat(
          "batch ", untold, " is damaged, and nothing behind it tells of group ", group.value()));
    }
    return absl::OkStatus();
  }

  // One batch that holds everything, in a segment that makes all older ones void.
  absl::Status WriteAnew() {
    const uint64_t sequence = sequences_.back() + 1;
    const SegmentHeader header =
        MakeSegmentHeader(identity_, sequence, batch_max_ + 1, kBeginsAnew);
    std::string bytes(reinterpret_cast<const char*>(&header), sizeof(header));
    bytes.resize(sizeof(SegmentHeader) + sizeof(BatchHeader));
    wire::EncodeLogBatch(Records(), /*ballots_from=*/1, &bytes);
    const bool is_sealed = sealer_ != nullptr && sealer_->seals();
    if (is_sealed) {
      sealer_->Seal({sequence, sizeof(SegmentHeader), batch_max_ + 1},
                    sizeof(SegmentHeader) + sizeof(BatchHeader), &bytes);
    }
    const uint64_t seed = PlaceSeed(identity_, sequence, sizeof(SegmentHeader));
    const BatchHeader batch = MakeBatchHeader(
        seed, batch_max_ + 1,
        std::string_view(bytes).substr(sizeof(SegmentHeader) + sizeof(BatchHeader)), is_sealed);
    std::memcpy(bytes.data() + sizeof(SegmentHeader), &batch, sizeof(batch));
    // (A torn one would look like damage to the next segment that is begun.)
    return WriteWholeSegment(fiber_, disk_, directory_, sequence, bytes);
  }

  std::vector<wire::GroupRecord> Records() {
    std::vector<wire::GroupRecord> records;
    for (const auto& [id, ballot] : ballots_) {
      RecoveredGroup& group = groups_[id];
      wire::GroupRecord& record = records.emplace_back();
      record.group = id;
      if (group.snapshot.index > raft::Index(0)) record.snapshot = group.snapshot;
      record.entries = std::move(group.entries);
      record.hard_state = ballot.state;
      // What is known to be committed is known of the later log, not of this one.
      record.hard_state->commit = group.hard_state.commit;
      record.hard_state->abstains = true;
    }
    return records;
  }

  Fiber& fiber_;
  runtime::Disk& disk_;
  const std::string& directory_;
  const LogIdentity identity_;
  BatchOpener opener_;
  BatchSealer* const sealer_;  // may be null
  std::vector<uint64_t> sequences_;
  std::map<uint64_t, wire::LogBatch> batches_;  // intact, by number
  uint64_t first_ = 0;                          // number of the log's first batch
  bool start_known_ = false;
  bool tail_unreadable_ = false;
  uint64_t batch_max_ = 0;  // of all that were begun
  SyncMark mark_;
  std::set<uint64_t> prefix_;
  std::map<GroupId, RecoveredGroup> groups_;  // as of the prefix
  std::map<GroupId, Ballot> ballots_;
};

}  // namespace

absl::StatusOr<LogRepair> RepairLog(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                                    const LogIdentity& identity,
                                    const std::vector<GroupId>& groups) {
  return LogMender(fiber, disk, directory, identity, groups).Run();
}

absl::StatusOr<LogRepair> RepairLog(Fiber& fiber, runtime::Environment& environment,
                                    const LogOptions& options, const std::vector<GroupId>& groups) {
  BatchSealer sealer(options.cipher, environment.random);
  return LogMender(fiber, environment.disk, options.directory,
                   {options.cluster, environment.node, environment.shard}, groups, options.cipher,
                   &sealer)
      .Run();
}

absl::Status SetSegmentsAside(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                              const std::vector<uint64_t>& sequences) {
  if (sequences.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(fiber, directory));
  for (const uint64_t sequence : sequences) {
    const std::string name = SegmentName(sequence);
    if (std::find(names.begin(), names.end(), name) == names.end()) continue;
    RETURN_IF_ERROR(disk.Rename(fiber, PathIn(directory, name),
                                absl::StrCat(PathIn(directory, name), kDamagedSuffix)));
  }
  // Those of an earlier repair.
  const std::string oldest = SegmentName(sequences.front());
  for (const std::string& name : names) {
    const bool is_old = absl::EndsWith(name, kDamagedSuffix) &&
                        name.substr(0, name.size() - kDamagedSuffix.size()) < oldest;
    if (is_old) RETURN_IF_ERROR(disk.Remove(fiber, PathIn(directory, name)));
  }
  return disk.SyncDirectory(fiber, directory);
}

}  // namespace lockstep::replica
