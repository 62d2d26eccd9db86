#include "kv/partitions/restored_partitions.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/node/backup/seed.h"
#include "kv/partitions/state/partition_machine.h"

namespace lockstep::ranges {
namespace {

constexpr limits::Tunable<size_t> kReconcileScanBytes{"ranges.reconcile_page_bytes",
                                                      size_t{1} << 20, 1, 1024};
// The search for partial transactions keeps the newest ones in memory.
constexpr size_t kRecordsComparedMax = 500'000;
constexpr size_t kTransactionsNamedMax = 100;

// Deletes the rows for which `drops` returns true.
absl::Status FilterColumn(
    Fiber& fiber, machine::GroupStore& store, machine::Column column,
    const std::function<absl::StatusOr<bool>(const RowPlace&, const std::string& value)>& drops) {
  for (std::string from;;) {
    ASSIGN_OR_RETURN(const std::vector<machine::Row> rows,
                     store.Snapshot()->ReadRows(fiber, column, from, kReconcileScanBytes()));
    if (rows.empty()) return absl::OkStatus();
    auto transaction = store.Begin();
    for (const machine::Row& row : rows) {
      ASSIGN_OR_RETURN(const RowPlace place, SplitRowKey(row.key));
      ASSIGN_OR_RETURN(const bool is_dropped, drops(place, row.value));
      if (is_dropped) transaction->Delete(column, row.key);
    }
    RETURN_IF_ERROR(replica::CommitWaiting(fiber, store, std::move(transaction)));
    from = rows.back().key + '\0';
  }
}

class Reconciliation final {
 public:
  Reconciliation(const RestoreCut& cut, const std::function<void(const std::string&)>& report)
      : cut_(cut.stamp.value_or(kNewest)), is_complete_(cut.is_complete), report_(report) {}

  absl::StatusOr<Stamp> Run(Fiber& fiber, const std::vector<RestoredPartition>& partitions) {
    for (const RestoredPartition& one : partitions) {
      ASSIGN_OR_RETURN(PartitionState state,
                       PartitionMachine(one.descriptor).StateOf(fiber, *one.rows->Snapshot()));
      newest_ = std::max({newest_, one.end, state.head.time});
      complete_until_ = std::min(complete_until_, one.end);
      horizon_ = std::max(horizon_, state.head.horizon);
      loaded_.push_back({*one.rows, std::move(state)});
    }
    if (cut_ < horizon_) {
      return absl::OutOfRangeError(absl::StrCat("the partitions' history starts at stamp ",
                                                horizon_, ", after ", cut_,
                                                "; choose a later stamp"));
    }
    for (const Loaded& one : loaded_) {
      for (const auto& [id, vote] : one.state.votes.unfinished()) {
        if (!outcomes_.contains(id)) RETURN_IF_ERROR(Decide(fiber, id, vote));
      }
    }
    for (Loaded& one : loaded_) {
      RETURN_IF_ERROR(ApplyCut(fiber, one));
      RETURN_IF_ERROR(Resolve(fiber, one));
    }
    ReportMissing();
    return newest_;
  }

 private:
  struct Loaded final {
    bool MayHave(const std::string& key) const {
      return state.descriptor.range.Contains(key) ||
             (state.transfer.has_leftover() && Span::Of(state.transfer.span()).Contains(key));
    }

    machine::GroupStore& rows;
    PartitionState state;
  };
  // A committed transaction whose votes are all finished.
  struct Finished final {
    Stamp commit = 0;
    std::string anchor;  // of one participant, as shown
    uint64_t anchor_hash = 0;
    bool has_others = false;
  };

  absl::Status Decide(Fiber& fiber, const std::string& id, const Vote& any) {
    Stamp committed = 0;
    Stamp last_vote = 0;
    bool is_aborted = false;
    std::string missing;
    for (const std::string& anchor : any.anchors) {
      bool is_known = false;
      // Around a transfer, several copies may know the anchor.
      for (const Loaded& one : loaded_) {
        if (!one.MayHave(anchor)) continue;
        // After a merge, the vote may be that of another anchor.
        const Vote* const vote = one.state.votes.Find(id);
        if (vote != nullptr && vote->anchor == anchor) {
          last_vote = std::max(last_vote, vote->stamp);
          if (vote->is_committed) committed = vote->stamp;
          is_known = true;
          continue;
        }
        ASSIGN_OR_RETURN(const std::optional<Stamp> record,
                         ReadRecord(fiber, *one.rows.Snapshot(), anchor, id));
        committed = std::max(committed, record.value_or(0));
        is_aborted |= record == 0;
        is_known |= record.has_value();
      }
      if (!is_known) absl::StrAppend(&missing, " ", Shown(anchor));
    }
    if (committed == 0 && !is_aborted && missing.empty()) committed = last_vote;
    outcomes_[id] = committed <= cut_ ? committed : 0;
    if (missing.empty() || is_aborted || std::max(committed, last_vote) > cut_) {
      return absl::OkStatus();
    }
    // A sweep may have removed the record that tells the outcome.
    const bool may_be_swept = StampOfId(id) <= horizon_;
    if (committed == 0 && (!is_complete_ || may_be_swept)) {
      Name(id,
           "is rolled back, and may have been acknowledged: the backup has no vote at" + missing);
    } else if (committed > complete_until_ && !is_complete_) {
      NamePartial(id, committed, "its writes in the partitions of" + missing + " are missing");
    }
    return absl::OkStatus();
  }

  absl::Status ApplyCut(Fiber& fiber, Loaded& one) {
    const auto is_late_version = [&](const RowPlace& place,
                                     const std::string& value) -> absl::StatusOr<bool> {
      ASSIGN_OR_RETURN(const Version version, DecodeVersion(place.suffix, value));
      return version.stamp > cut_;
    };
    if (one.state.head.changed > cut_) {
      RETURN_IF_ERROR(FilterColumn(fiber, one.rows, kVersions, is_late_version));
      auto transaction = one.rows.Begin();
      const std::vector<Tombstone> tombstones = one.state.tombstones.all();
      for (const Tombstone& late : tombstones) {
        if (late.stamp > cut_) one.state.tombstones.Remove(*transaction, late);
      }
      RETURN_IF_ERROR(replica::CommitWaiting(fiber, one.rows, std::move(transaction)));
    }
    const auto is_late_record = [&](const RowPlace& place,
                                    const std::string& value) -> absl::StatusOr<bool> {
      if (value.size() != sizeof(Stamp) || place.suffix.size() != 1 + kIdBytes) {
        return MalformedRow("record");
      }
      const auto commit = static_cast<Stamp>(base::ReadBigEndian(value));
      if (commit <= cut_) CountFinished(std::string(place.suffix.substr(1)), commit, place.key);
      return commit > cut_;
    };
    return FilterColumn(fiber, one.rows, kRecords, is_late_record);
  }

  void CountFinished(const std::string& id, Stamp commit, const std::string& anchor) {
    if (is_complete_ || commit <= complete_until_ || StampOfId(id) <= horizon_) return;
    if (outcomes_.contains(id)) return;
    // A transfer leaves the same record in two partitions.
    const uint64_t hash = base::Checksum64(anchor);
    Finished& one = finished_.try_emplace(id, Finished{commit, Shown(anchor), hash}).first->second;
    one.has_others |= one.anchor_hash != hash;
    if (finished_.size() > kRecordsComparedMax) finished_.erase(finished_.begin());
  }

  absl::Status Resolve(Fiber& fiber, Loaded& one) {
    PartitionState& state = one.state;
    // A commit may have the stamp of a vote in another partition.
    state.head.time = newest_;
    while (!state.votes.unfinished().empty()) {
      const auto [id, vote] = *state.votes.unfinished().begin();
      auto transaction = one.rows.Begin();
      RETURN_IF_ERROR(state.locks.Release(fiber, *transaction, id, outcomes_.at(id)));
      state.tombstones.Resolve(*transaction, id, outcomes_.at(id));
      PutRecord(*transaction, state.head, vote.anchor, id, outcomes_.at(id));
      state.votes.Remove(*transaction, id);
      transaction->Put(machine::Column::kSystem, kHeadKey, EncodeHead(state.head));
      RETURN_IF_ERROR(replica::CommitWaiting(fiber, one.rows, std::move(transaction)));
    }
    return absl::OkStatus();
  }

  void Name(const std::string& id, const std::string& problem) {
    if (++named_ > kTransactionsNamedMax) return;
    report_(absl::StrCat("transaction ", absl::BytesToHexString(id), " ", problem));
  }

  void NamePartial(const std::string& id, Stamp commit, const std::string& problem) {
    first_partial_ = std::min(first_partial_, commit);
    Name(id, absl::StrCat("at stamp ", commit, " is partial: ", problem));
  }

  void ReportMissing() {
    // A record does not list the other participants, but there is at least one.
    for (const auto& [id, one] : finished_) {
      if (one.has_others) continue;
      NamePartial(id, one.commit, "only the partition of " + one.anchor + " has its writes");
    }
    if (named_ > kTransactionsNamedMax) {
      report_(absl::StrCat(named_ - kTransactionsNamedMax,
                           " more transactions are partial or rolled back"));
    }
    if (first_partial_ != kNewest) {
      report_(
          absl::StrCat("to drop the partial transactions and all later ones, restore a backup "
                       "of this member with --partitions-at ",
                       first_partial_ - 1));
    }
    if (is_complete_ || complete_until_ >= std::min(cut_, newest_)) return;
    report_(absl::StrCat("all partitions are complete up to stamp ", complete_until_,
                         "; a later transaction is missing or partial if one of its partitions "
                         "ends before it"));
  }

  const Stamp cut_;
  const bool is_complete_;
  const std::function<void(const std::string&)>& report_;
  std::vector<Loaded> loaded_;
  Stamp newest_ = 0;
  Stamp complete_until_ = kNewest;
  Stamp horizon_ = 0;
  std::map<std::string, Stamp> outcomes_;  // of unfinished transactions, by id; 0: aborted
  std::map<std::string, Finished> finished_;
  size_t named_ = 0;
  Stamp first_partial_ = kNewest;
};

}  // namespace

absl::StatusOr<Stamp> ReconcilePartitions(Fiber& fiber,
                                          const std::vector<RestoredPartition>& partitions,
                                          const RestoreCut& cut,
                                          const std::function<void(const std::string&)>& report) {
  return Reconciliation(cut, report).Run(fiber, partitions);
}

}  // namespace lockstep::ranges
