#include <algorithm>
#include <deque>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/restored_partitions.h"
#include "kv/partitions/state/versions.h"
#include "workloads/cluster/partition/checked_partition.h"
#include "workloads/cluster/partition/episodes.h"
#include "workloads/cluster/partition/request_source.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::system {
namespace {

using ranges::Stamp;

class RestoreEpisode final {
 public:
  RestoreEpisode(Fiber& fiber, uint64_t seed) : fiber_(fiber), source_(seed) {}

  absl::Status Run() {
    const int count = source_.Chance(1) ? 300 : 1 + source_.Below(8);
    for (size_t i = 0; i < kPartitions; ++i) {
      const ranges::Descriptor descriptor{
          {absl::StrCat(i), absl::StrCat(i + 1)}, 1, Nanoseconds(kPartitions)};
      copies_.push_back({descriptor, &partitions_.emplace_back(fiber_, descriptor).rows()});
      copied_at_.push_back(source_.Below(int64_t{8} * count));
    }
    for (int i = 0; i < count; ++i) RETURN_IF_ERROR(RunTransaction());
    for (CheckedPartition& one : partitions_) {
      RETURN_IF_ERROR(one.EndBatch());
      horizon_ = std::max(horizon_, one.model().head().horizon);
    }
    if (source_.Chance(60)) cut_ = source_.Below(now_ + 1);
    is_complete_ = source_.Chance(30);
    if (count < 100 && source_.Chance(30)) RETURN_IF_ERROR(RestoreWithFailures());
    return cut_ >= horizon_ && source_.Chance(5) ? RestoreMalformedRow() : Restore();
  }

 private:
  static constexpr size_t kPartitions = 3;
  static constexpr size_t kNamedMax = 100;
  enum Stage { kMissing, kPrepared, kResolved, kFinished, kAborted };
  struct Participant final {
    size_t partition = 0;
    std::string key;
    Stage stage = kMissing;  // in the copy
    Stamp vote = 0;
  };
  struct Transaction final {
    int64_t Count(Stage stage) const {
      return std::ranges::count(participants, stage, &Participant::stage);
    }
    // By what the copies know.
    bool is_committed() const {
      return Count(kResolved) + Count(kFinished) > 0 ||
             Count(kPrepared) == std::ssize(participants);
    }

    std::string id;
    Stamp commit = 0;
    std::vector<Participant> participants;
  };

  // Returns whether the copy has the command.
  absl::StatusOr<bool> Apply(size_t partition, const ranges::internal::Command& command) {
    if (++now_ > copied_at_[partition]) return false;
    copies_[partition].end = now_;
    RETURN_IF_ERROR(partitions_[partition].Apply(command, now_).status());
    return true;
  }

  absl::Status Advance(const Transaction& transaction, Participant& one, Stage stage) {
    ranges::internal::Command command;
    if (stage == kPrepared) {
      auto& part = *command.mutable_part();
      part.set_id(transaction.id);
      part.set_anchor(one.key);
      part.add_writes()->set_key(one.key);
      for (const Participant& other : transaction.participants) part.add_anchors(other.key);
    } else if (stage == kFinished) {
      command.mutable_conclude()->add_finish(transaction.id);
    } else if (stage == kAborted) {
      command.mutable_settle()->set_id(transaction.id);
      command.mutable_settle()->set_key(one.key);
    } else {
      auto& resolution = *command.mutable_conclude()->add_resolve();
      resolution.set_id(transaction.id);
      resolution.set_stamp(transaction.commit);
    }
    ASSIGN_OR_RETURN(const bool is_copied, Apply(one.partition, command));
    if (is_copied) one.stage = stage;
    if (is_copied && stage == kPrepared) one.vote = now_;
    return absl::OkStatus();
  }

  // Its gateway may stop after any step.
  absl::Status RunTransaction() {
    Transaction& transaction = transactions_.emplace_back();
    transaction.id = ranges::MakeId(now_, transactions_.size());
    const size_t first = source_.Next() % kPartitions;
    for (size_t left = source_.Chance(50) ? 2 : 3; left > 0; --left) {
      const size_t partition = (first + left) % kPartitions;
      transaction.participants.push_back(
          {partition, absl::StrCat(partition, "/", transactions_.size())});
    }
    transaction.commit = now_ + std::ssize(transaction.participants);
    for (const Stage stage : {kPrepared, kResolved, kFinished}) {
      if (source_.Chance(50)) std::ranges::reverse(transaction.participants);
      for (Participant& one : transaction.participants) {
        if (stage == kPrepared && source_.Chance(10)) return Advance(transaction, one, kAborted);
        RETURN_IF_ERROR(Advance(transaction, one, stage));
        if (source_.Chance(12)) return absl::OkStatus();
      }
    }
    ranges::internal::Command command;
    command.mutable_sweep()->set_horizon(source_.Below(now_));
    return Apply(first, command).status();
  }

  ranges::RestoreCut Cut() const {
    return {cut_ == ranges::kNewest ? std::nullopt : std::optional(cut_), is_complete_};
  }

  absl::Status RestoreWithFailures() {
    std::vector<machine::GroupStore*> stores;
    stores.reserve(copies_.size());
    for (const auto& copy : copies_) stores.push_back(copy.rows);
    return replication::CheckFailedStoreCalls(
        fiber_, stores, source_.Next(), [&](const std::vector<machine::GroupStore*>& failing) {
          auto copies = copies_;
          for (size_t i = 0; i < copies.size(); ++i) copies[i].rows = failing[i];
          return ranges::ReconcilePartitions(fiber_, copies, Cut(), [](const std::string&) {})
              .status();
        });
  }

  // Versions are read only if some are later than the cut.
  absl::Status RestoreMalformedRow() {
    const std::string id = ranges::MakeId(1, 1);
    const std::vector<machine::Row> records = {
        {"0", std::string(8, '\1')},
        {ranges::TaggedKey("0", ranges::kVoteTag, id), "\xff"},
        {ranges::TaggedKey("0", ranges::kVoteTag), std::string(8, '\1')}};
    auto rows = copies_[0].rows->Begin();
    if (partitions_[0].model().head().changed > cut_ && source_.Chance(50)) {
      rows->Put(ranges::kVersions, ranges::VersionKey("0", 1), "\xff");
    } else {
      const machine::Row& row = source_.Pick(records);
      rows->Put(ranges::kRecords, row.key, row.value);
    }
    RETURN_IF_ERROR(copies_[0].rows->Commit(fiber_, std::move(rows)));
    const auto restored =
        ranges::ReconcilePartitions(fiber_, copies_, Cut(), [](const std::string&) {});
    if (absl::IsDataLoss(restored.status())) return absl::OkStatus();
    return absl::InternalError("a restore accepts a malformed row");
  }

  absl::Status Restore() {
    std::vector<std::string> reports;
    const auto newest = ranges::ReconcilePartitions(
        fiber_, copies_, Cut(), [&](const std::string& text) { reports.push_back(text); });
    if (absl::IsOutOfRange(newest.status()) != (cut_ < horizon_))
      return absl::InternalError("a restore misjudges whether its cut is in the history");
    if (cut_ < horizon_) return absl::OkStatus();
    RETURN_IF_ERROR(newest.status());
    const auto [oldest, latest] = std::ranges::minmax(copies_, {}, &ranges::RestoredPartition::end);
    if (*newest != latest.end)
      return absl::InternalError("a restore returns a wrong last timestamp");
    for (const auto& copy : copies_) {
      const auto view = copy.rows->Snapshot();
      RETURN_IF_ERROR(ranges::PartitionMachine(copy.descriptor).CheckInvariants(fiber_, *view));
      ASSIGN_OR_RETURN(const auto open, view->ReadRows(fiber_, ranges::kOpenRows, "", 1));
      if (!open.empty()) return absl::InternalError("a restore leaves a lock or a prepare record");
    }
    for (const Transaction& transaction : transactions_) RETURN_IF_ERROR(CheckOutcome(transaction));
    return CheckReports(reports, oldest.end, latest.end);
  }

  absl::Status CheckOutcome(const Transaction& transaction) {
    for (const Participant& one : transaction.participants) {
      const bool is_kept =
          transaction.is_committed() && transaction.commit <= cut_ && one.stage != kMissing;
      const Stamp expected = is_kept ? transaction.commit : 0;
      const auto view = copies_[one.partition].rows->Snapshot();
      ASSIGN_OR_RETURN(const auto written,
                       ranges::Versions(*view).WrittenBy(fiber_, one.key, transaction.id));
      ASSIGN_OR_RETURN(const auto record,
                       ranges::ReadRecord(fiber_, *view, one.key, transaction.id));
      if (written.value_or(0) == expected && record.value_or(0) == expected) continue;
      return absl::InternalError(absl::StrCat("a restore gives a transaction a wrong outcome: key ",
                                              one.key, " should have timestamp ", expected));
    }
    return absl::OkStatus();
  }

  // What the operator must be told about the transaction, or "".
  std::string Warning(const Transaction& transaction, Stamp complete_until) const {
    if (transaction.Count(kMissing) == 0 || transaction.Count(kAborted) > 0) return "";
    const bool may_be_swept = ranges::StampOfId(transaction.id) <= horizon_;
    const bool is_open = transaction.Count(kPrepared) + transaction.Count(kResolved) > 0;
    if (!transaction.is_committed()) {
      const Stamp vote = std::ranges::max(transaction.participants, {}, &Participant::vote).vote;
      return is_open && vote <= cut_ && (!is_complete_ || may_be_swept) ? "is rolled back" : "";
    }
    if (is_complete_ || transaction.commit > cut_ || transaction.commit <= complete_until)
      return "";
    // Finished records do not list the participants, so only a lone one shows the loss.
    if (!is_open && (may_be_swept || transaction.Count(kFinished) > 1)) return "";
    return absl::StrCat("at stamp ", transaction.commit, " is partial");
  }

  absl::Status CheckReports(const std::vector<std::string>& reports, Stamp oldest,
                            Stamp latest) const {
    std::vector<std::string> expected;
    Stamp partial = ranges::kNewest;
    for (const Transaction& transaction : transactions_) {
      const std::string warning = Warning(transaction, oldest);
      if (warning.empty()) continue;
      expected.push_back(absl::StrCat(absl::BytesToHexString(transaction.id), " ", warning));
      if (transaction.is_committed()) partial = std::min(partial, transaction.commit);
    }
    const size_t unnamed = expected.size() - std::min(expected.size(), kNamedMax);
    if (unnamed > 0) expected.push_back(absl::StrCat(unnamed, " more transactions"));
    if (partial != ranges::kNewest)
      expected.push_back(absl::StrCat("--partitions-at ", partial - 1, "\n"));
    if (!is_complete_ && oldest < std::min(cut_, latest))
      expected.push_back(absl::StrCat("complete up to stamp ", oldest, ";"));
    const std::string text = absl::StrJoin(reports, "\n") + "\n";
    const auto found = std::ranges::count_if(
        expected, [&](const std::string& one) { return text.find(one) != text.npos; });
    if (found == std::ssize(reports) && reports.size() + unnamed == expected.size())
      return absl::OkStatus();
    return absl::InternalError(absl::StrCat("a restore gives wrong warnings: ", text, "instead of ",
                                            absl::StrJoin(expected, "; ")));
  }

  Fiber& fiber_;
  RequestSource source_;
  std::deque<CheckedPartition> partitions_;
  std::vector<ranges::RestoredPartition> copies_;
  std::vector<Stamp> copied_at_;
  std::vector<Transaction> transactions_;
  Stamp now_ = 1;
  Stamp horizon_ = 0;
  Stamp cut_ = ranges::kNewest;
  bool is_complete_ = false;
};

}  // namespace

absl::Status RunRestoreEpisode(Fiber& fiber, uint64_t seed) {
  return RestoreEpisode(fiber, seed).Run();
}

}  // namespace lockstep::system
