// The files of a small log are written byte by byte, with a few flaws: rot, batches and headers
// that are wrong under a valid checksum, or the wrong key. All readers of a log then run on them,
// also with a failing call. None may invent an entry, or go back behind a vote that is intact.
#include <algorithm>
#include <cstring>
#include <set>

#include "framework/base/status_macros.h"
#include "framework/log/log_entries.h"
#include "framework/log/log_names.h"
#include "framework/log/log_recovery.h"
#include "framework/log/log_scrub.h"
#include "framework/log/log_seal.h"
#include "framework/log/sealed_repair.h"
#include "framework/log/sync_mark.h"
#include "framework/wire/codec.h"
#include "sim/failing_disk.h"
#include "workloads/replication/checksum_cipher.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using absl::StatusCode;
using replica::BatchHeader;
using replica::SegmentHeader;
using LoggedGroups = std::map<GroupId, replica::RecoveredGroup>;

constexpr uint64_t kLogFileSteps = 250;
constexpr std::array kLoggedGroups = {GroupId(1), GroupId(2)};

enum class BatchFlaw : uint8_t {
  kRottenBody,
  kRottenHeader,
  kFlippedBit,
  kOddSize,
  kNoRecords,
  kFallingTerm,
  kMissingEntries,
  kOtherNumber,
  kShortSeal,
  kChangedSeal,
  kNone,
};

enum class SegmentFlaw : uint8_t {
  kOlderSequence,
  kNewerSequence,
  kOtherVersion,
  kOtherFirstBatch,
  kCutShort,
  kUnreadable,
  kNone,
};

// It knows another key than a ChecksumCipher.
class OtherKeyCipher final : public runtime::Cipher {
  uint32_t current_key() const override { return 2; }
  std::unique_ptr<const runtime::StreamCipher> Stream(
      const runtime::SealedStreamId& id) const override {
    return id.key == current_key() ? ChecksumCipher().Stream({1, id.high, id.low, id.number})
                                   : nullptr;
  }
};

template <typename Header>
std::string HeaderBytes(const Header& header) {
  return {reinterpret_cast<const char*>(&header), sizeof(header)};
}

class FlawedLog final {
 public:
  FlawedLog(Trial& trial, Fiber& fiber, runtime::Environment& real, sim::SimDiskCore& core)
      : trial_(trial),
        fiber_(fiber),
        core_(core),
        disk_(real.disk),
        environment_{real.node,    real.shard,        real.scheduler, real.clock,
                     real.random,  real.network,      disk_,          real.offload,
                     real.mailbox, real.fault_points, real.trace} {
    options_.cluster = identity_.cluster;
    options_.directory = "shard-0/log";
    CHECK_OK(disk_.CreateDirectory(fiber, "shard-0"));
    options_.cipher = is_sealed_ ? &cipher_ : nullptr;
    options_.mark_sync_delay = Milliseconds(1);
    CHECK_OK(disk_.RemoveDirectory(fiber, options_.directory));
    CHECK_OK(disk_.CreateDirectory(fiber, options_.directory));
    for (uint64_t count = 1 + trial.Below(3); count > 0; --count) WriteSegment();
    if (trial.OneIn(3)) WriteFile(segments_.size() + 1, std::string(256, '\0'));
    if (trial.OneIn(2)) WriteMark();
    if (trial.OneIn(10)) {
      options_.cipher = is_sealed_ && trial.OneIn(2) ? nullptr : &other_key_;
      refusals_.insert(StatusCode::kFailedPrecondition);
      has_right_key_ = false;
    }
  }

  void Run() {
    CheckReaders(trial_.OneOf(segments_));
    // The second attempt has no failing call, and finds what the first one has left.
    if (trial_.OneIn(2)) disk_.FailAfter(static_cast<int64_t>(trial_.Below(50)));
    absl::Status status = RecoverOrRepair();
    if (disk_.has_failed()) {
      disk_.FailAfter(sim::FailingDisk::kNever);
      status = RecoverOrRepair();
    }
    disk_.FailAfter(sim::FailingDisk::kNever);
    trial_.Expect(status.ok() || refusals_.contains(status.code()), "a log is refused with ",
                  status.ToString());
    if (status.ok() && has_right_key_ && trial_.OneIn(4)) CheckRewriteIsRefused();
    if (has_mark_) CheckMarkCalls();
  }

 private:
  struct Segment final {
    replica::SegmentExtent extent;
    uint64_t first_entry = 0;  // of the first group; 0: there is none
    bool is_flawed = false;
    bool is_rotten = false;  // its checksums show it
  };

  // The groups vote and append. A batch repeats the ballots that it claims to tell.
  wire::LogBatch NextBatch(bool begins_anew) {
    LoggedGroups next = versions_.back();
    const uint64_t number = versions_.size();
    wire::LogBatch batch{{}, begins_anew ? 1 : trial_.Below(number + 1)};
    for (const GroupId id : kLoggedGroups) {
      replica::RecoveredGroup& group = next[id];
      wire::GroupRecord record{id, {}, {}, {}, {}};
      if (number == 1 || trial_.OneIn(3)) {
        ++group.hard_state.term;
        group.hard_state.vote = NodeId(trial_.Below(4));
        voted_in_[id] = number;
      }
      if (id == kLoggedGroups[0] || trial_.OneIn(3)) {
        record.entries.emplace_back().term = group.hard_state.term;
        record.entries.back().index = raft::Index(group.entries.size() + 1);
        group.entries.push_back(record.entries.back());
      }
      if (begins_anew) record.entries = group.entries;
      const bool is_told = batch.ballots_from > 0 && voted_in_[id] >= batch.ballots_from;
      if (is_told || voted_in_[id] == number) record.hard_state = group.hard_state;
      if (record.hard_state || !record.entries.empty()) batch.records.push_back(record);
    }
    versions_.push_back(std::move(next));
    return batch;
  }

  std::string EncodeBatch(wire::LogBatch batch, replica::BatchPlace place, BatchFlaw flaw) {
    using enum BatchFlaw;
    if (flaw == kMissingEntries) batch.records[0].entries.back().index += 1000;
    if (flaw == kFallingTerm) {
      const raft::HardState right = versions_.back()[kLoggedGroups[0]].hard_state;
      for (const raft::HardState& state : {right, raft::HardState(), right})
        batch.records.push_back({kLoggedGroups[0], {}, {}, {}, state});
    }
    if (flaw == kOtherNumber) place.batch += 100;
    std::string body;
    wire::EncodeLogBatch(batch.records, batch.ballots_from, &body);
    if (flaw == kNoRecords) body.assign(16, '\xff');
    sealer_.Seal(place, 0, &body);
    if (flaw == kShortSeal) body.resize(8);
    if (flaw == kChangedSeal) body.back() ^= 1;
    const uint64_t seed = replica::PlaceSeed(identity_, place.sequence, place.offset);
    BatchHeader header = replica::MakeBatchHeader(seed, place.batch, body, is_sealed_);
    if (flaw == kOddSize) header.body_bytes ^= 3;
    if (flaw == kRottenHeader) header.batch ^= 3 << 20;
    if (flaw == kRottenBody) body.back() ^= 3;
    if (flaw == kFlippedBit) body.back() ^= 1;
    return HeaderBytes(header) + body;
  }

  void WriteSegment() {
    using enum SegmentFlaw;
    const uint64_t sequence = segments_.size() + 1;
    const bool begins_anew = sequence > 1 && trial_.OneIn(3);
    const SegmentFlaw flaw = trial_.OneIn(12) ? static_cast<SegmentFlaw>(trial_.Below(6)) : kNone;
    Segment& segment = segments_.emplace_back();
    segment.first_entry = versions_.back()[kLoggedGroups[0]].entries.size() + 1;
    SegmentHeader header = replica::MakeSegmentHeader(identity_, sequence, versions_.size(),
                                                      begins_anew ? replica::kBeginsAnew : 0);
    if (flaw == kOlderSequence) --header.sequence;
    if (flaw == kNewerSequence) ++header.sequence;
    if (flaw == kOtherVersion) ++header.version;
    if (flaw == kOtherFirstBatch) ++header.first_batch;
    header.checksum = replica::HeaderChecksum(header, 0);
    std::string bytes = HeaderBytes(header);
    for (uint64_t count = 1 + trial_.Below(4); count > 0; --count) {
      const auto kinds =
          static_cast<uint64_t>(is_sealed_ ? BatchFlaw::kNone : BatchFlaw::kShortSeal);
      BatchFlaw own = trial_.OneIn(rarity_)
                          ? static_cast<BatchFlaw>(trial_.Below(trial_.OneIn(2) ? 3 : kinds))
                          : BatchFlaw::kNone;
      const bool is_whole = begins_anew && bytes.size() == sizeof(header);
      if (is_whole && own == BatchFlaw::kMissingEntries) own = BatchFlaw::kNone;
      const replica::BatchPlace place{sequence, bytes.size(), versions_.size()};
      bytes += EncodeBatch(NextBatch(is_whole), place, own);
      if (own == BatchFlaw::kNone && flaw == kNone) last_intact_ = place.batch;
      segment.is_flawed |= own != BatchFlaw::kNone;
      segment.is_rotten |= own <= BatchFlaw::kOddSize;
      is_misnumbered_ |= own == BatchFlaw::kOtherNumber || flaw == kOtherFirstBatch;
    }
    segment.extent = {sequence, bytes.size()};
    segment.is_flawed |= flaw != kNone;
    segment.is_rotten |= flaw != kNone;
    if (segment.is_flawed) refusals_.insert(StatusCode::kDataLoss);
    if (flaw == kOtherVersion) refusals_.insert(StatusCode::kFailedPrecondition);
    if (flaw == kCutShort) bytes.resize(trial_.Below(bytes.size()));
    // The readable rest of a long file is read in larger steps.
    if (flaw == kUnreadable && trial_.OneIn(3)) bytes.resize(300'000);
    WriteFile(sequence, bytes);
    if (flaw == kUnreadable) core_.Find(PathOf(sequence))->damage.MakeUnreadable(0);
  }

  std::string PathOf(uint64_t sequence) const {
    return replica::PathIn(options_.directory, replica::SegmentName(sequence));
  }

  void WriteFile(uint64_t sequence, const std::string& bytes) {
    const auto file = disk_.Open(fiber_, PathOf(sequence), runtime::OpenMode::kCreate).value();
    CHECK_OK(file->WriteAndSync(fiber_, 0, bytes));
  }

  void WriteMark() {
    has_mark_ = true;
    const uint64_t batch = 1 + trial_.Below(versions_.size() - 1);
    replica::SyncMarkWriter writer(environment_, options_.directory, identity_);
    writer.Open(fiber_, batch);
    for (const auto& [id, group] : versions_[batch]) writer.SetBallot(id, group.hard_state);
    writer.Advance(batch);
    CHECK_OK(replica::FlushSyncMark(fiber_, disk_, options_.directory));
    if (!trial_.OneIn(8)) {
      last_intact_ = std::max(last_intact_, batch);
      return;
    }
    const bool opens = has_mark_ = trial_.OneIn(2);
    for (const char* name : replica::kSyncMarkNames) {
      const std::string path = replica::PathIn(options_.directory, name);
      core_.Find(path)->damage.MakeUnreadable(0);
      if (opens) continue;
      CHECK_OK(core_.Remove(path));
      CHECK_OK(core_.CreateDirectory(path));
    }
    refusals_.insert(StatusCode::kFailedPrecondition);
  }

  // Whether the entries are those of the first or second group.
  bool AreRight(GroupId id, const std::vector<raft::Entry>& entries) {
    const std::vector<raft::Entry>& all = versions_.back()[id].entries;
    return std::ranges::all_of(entries, [&](const raft::Entry& entry) {
      return entry.index.value() > all.size() ? entry.index.value() > 1000
                                              : all[entry.index.value() - 1].term == entry.term;
    });
  }

  void CheckReaders(const Segment& segment) {
    if (trial_.OneIn(3)) disk_.FailAfter(static_cast<int64_t>(trial_.Below(16)));
    const auto [sequence, used] = segment.extent;
    replica::Pace pace(0);
    const absl::Status scrubbed =
        replica::CheckSegment(fiber_, disk_, options_.directory, identity_, sequence, used, pace);
    trial_.Expect(scrubbed.ok() ? !segment.is_rotten : segment.is_flawed || disk_.has_failed(),
                  "the scrubber misjudges a segment: ", scrubbed.ToString());
    const absl::Status end =
        replica::CheckUnusedEnd(fiber_, disk_, options_.directory, sequence, 0, pace);
    trial_.Expect(!absl::IsDataLoss(end) || segment.is_rotten, "a readable end is damaged");
    const raft::Index first(segment.first_entry);
    const auto read = replica::ReadEntries(
        fiber_, disk_, options_, {identity_, kLoggedGroups[0], segment.extent, first, first + 9});
    trial_.Expect(read.ok() ? read->front().index == first && AreRight(kLoggedGroups[0], *read)
                            : segment.is_flawed || !has_right_key_ || disk_.has_failed(),
                  "entries are read back wrongly: ", read.status().ToString());
    const auto keys = replica::KeysOfLog(fiber_, disk_, options_.directory, identity_);
    trial_.Expect(keys.ok() ? keys->size() == (is_sealed_ ? 1 : 0) || segment.is_flawed
                            : !refusals_.empty() || disk_.has_failed(),
                  "the keys of a log are misjudged: ", keys.status().ToString());
    disk_.FailAfter(sim::FailingDisk::kNever);
  }

  absl::Status RecoverOrRepair() {
    const auto recover = [&] {
      return replica::RecoverLog(fiber_, disk_, options_.directory, identity_, options_.cipher);
    };
    absl::StatusOr<replica::RecoveredLog> log = recover();
    // An operator may also ask for a repair that recovery would not begin.
    if (absl::IsDataLoss(log.status()) || absl::IsFailedPrecondition(log.status())) {
      const auto names = core_.List(options_.directory).value();
      const auto repair = replica::RepairLog(fiber_, environment_, options_,
                                             {kLoggedGroups.begin(), kLoggedGroups.end()});
      trial_.Expect(
          repair.ok() || disk_.has_failed() || core_.List(options_.directory).value() == names,
          "a repair that is refused changes files");
      RETURN_IF_ERROR(repair.status());
      log = recover();
      trial_.Expect(log.ok() || disk_.has_failed(), "a repaired log is refused with ",
                    log.status().ToString());
    }
    RETURN_IF_ERROR(log.status());
    // Peers refuse a member whose batch numbers go back.
    trial_.Expect(log->last_batch >= last_intact_ || is_misnumbered_, "batch ", log->last_batch,
                  " follows the intact batch ", last_intact_);
    for (const GroupId id : kLoggedGroups) Judge(id, log->groups[id]);
    return absl::OkStatus();
  }

  void Judge(GroupId id, const replica::RecoveredGroup& found) {
    const raft::HardState& ballot = found.hard_state;
    if (ballot.abstains && is_misnumbered_) return;
    trial_.Expect(
        AreRight(id, found.entries) &&
            (found.entries.empty() || found.entries.back().index.value() == found.entries.size()),
        "a log has entries that were never written");
    bool is_recent = false;
    for (uint64_t number = last_intact_; number < versions_.size(); ++number) {
      const replica::RecoveredGroup& group = versions_[number][id];
      is_recent |= group.hard_state.term == ballot.term && group.hard_state.vote == ballot.vote &&
                   (ballot.abstains || group.entries.size() == found.entries.size());
    }
    trial_.Expect(is_recent, ballot.abstains ? "a repair" : "recovery",
                  " goes back behind the intact batch ", last_intact_);
  }

  // Nobody knows what the groups have, so writing the log anew would lose it.
  void CheckRewriteIsRefused() {
    struct Forgetful final : replica::LogClient {
      void OnDurable(raft::WriteId) override {}
    } client;
    LoggedGroups found;
    auto opened = replica::Log::Open(fiber_, environment_, options_, &found);
    if (!trial_.ExpectOk(opened.status(), "opening a recovered log") || found.empty()) return;
    replica::Log& log = **opened;
    const GroupId other(9);
    absl::Status ended;
    fiber::Scope writer(fiber_.scheduler());
    writer.Spawn("log", [&](Fiber& own) { ended = log.Run(own); });
    log.Compact(other, {raft::Index(1), raft::Term(1), {}});
    log.Append(other, {raft::WriteId(1), {}, {}, raft::HardState()});
    fiber_.SleepFor(Milliseconds(20));
    if (trial_.OneIn(2)) {
      for (const GroupId id : {kLoggedGroups[0], kLoggedGroups[1], other}) log.Register(id, client);
    }
    log.WriteAnew();
    fiber_.SleepFor(Milliseconds(20));
    trial_.ExpectCode(ended, StatusCode::kDataLoss, "writing a log anew without its content");
    const size_t queued = log.queued_writes();
    log.Append(other, {raft::WriteId(2), {}, {}, raft::HardState()});
    trial_.Expect(log.queued_writes() == queued, "a log that has failed takes a write");
    trial_.ExpectOk(RecoverOrRepair(), "recovery after a refused rewrite");
  }

  void CheckMarkCalls() {
    for (const auto call : {replica::FlushSyncMark, replica::RemoveSyncMark}) {
      disk_.FailAfter(static_cast<int64_t>(trial_.Below(8)));
      const absl::Status status = call(fiber_, disk_, options_.directory);
      trial_.Expect(status.ok() != disk_.has_failed(), "a call on the mark gives ",
                    status.ToString());
    }
    disk_.FailAfter(sim::FailingDisk::kNever);
    trial_.ExpectOk(replica::RemoveSyncMark(fiber_, disk_, options_.directory), "a second removal");
  }

  Trial& trial_;
  Fiber& fiber_;
  sim::SimDiskCore& core_;
  sim::FailingDisk disk_;
  runtime::Environment environment_;
  const replica::LogIdentity identity_{ClusterId(7), environment_.node, environment_.shard};
  const bool is_sealed_ = trial_.OneIn(3);
  const uint64_t rarity_ = 3 + trial_.Below(10);  // of flawed batches
  const ChecksumCipher cipher_{};
  const OtherKeyCipher other_key_{};
  replica::BatchSealer sealer_{is_sealed_ ? &cipher_ : nullptr, environment_.random};
  replica::LogOptions options_;
  std::vector<LoggedGroups> versions_{1};  // after each batch
  std::map<GroupId, uint64_t> voted_in_;
  std::vector<Segment> segments_;
  uint64_t last_intact_ = 0;       // batch, or that of the mark
  std::set<StatusCode> refusals_;  // that a flaw explains
  bool has_mark_ = false;
  bool has_right_key_ = true;
  bool is_misnumbered_ = false;  // so a repair cannot tell the order of the votes
};

}  // namespace

void TryLogFiles(Trial& trial) {
  Host host(trial);
  host.RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
    while (trial.NextStep(kLogFileSteps))
      FlawedLog(trial, fiber, environment, host.node().disk()).Run();
  });
}

}  // namespace lockstep::replication
