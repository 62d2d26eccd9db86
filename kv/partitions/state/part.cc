#include "kv/partitions/state/part.h"

#include <set>
#include <utility>

#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/marks.h"
#include "kv/partitions/state/mutants.h"
#include "kv/partitions/state/settlement.h"
#include "kv/partitions/state/versions.h"

namespace lockstep::ranges {
namespace {

using internal::Result;

Span DeletedSpan(const v1::Write& write) { return {write.key(), write.value()}; }

// One part at work. Each step returns false when it has set the result.
class PartRun final {
 public:
  PartRun(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
          internal::Part& part, Result& result)
      : fiber_(fiber),
        state_(state),
        store_(store),
        part_(part),
        result_(result),
        versions_(store, &state.tombstones) {}

  absl::Status Run() {
    if (!IsWellFormed() || !IsInRange() || !FitsTransfers()) return absl::OkStatus();
    ASSIGN_OR_RETURN(bool goes_on, IsNew());
    if (!goes_on || !IsYoung() || !ReadsAreUnlocked()) return absl::OkStatus();
    ASSIGN_OR_RETURN(goes_on, ReadsHold());
    if (!goes_on) return absl::OkStatus();
    for (v1::Write& write : *part_.mutable_writes()) {
      ASSIGN_OR_RETURN(goes_on, Evaluate(write));
      if (!goes_on) return absl::OkStatus();
    }
    if (!TombstonesFit() || !ChangesAreUnlocked()) return absl::OkStatus();
    AnnounceWrites();
    AddTombstones();
    is_alone() ? Commit() : CastVote();
    return absl::OkStatus();
  }

 private:
  bool is_alone() const { return part_.anchors().empty(); }
  bool has_reads() const { return !part_.read_keys().empty() || !part_.read_ranges().empty(); }

  bool Refuse(Result::Code code, const std::string& key = "", std::string_view other = "") {
    result_.set_code(code);
    result_.set_key(key);
    result_.set_other(std::string(other));
    return false;
  }
  bool Refuse(const Blocker& lock) { return Refuse(Result::LOCKED, lock.key, lock.id); }

  std::optional<Blocker> FindWriter(const Span& span) const {
    if (auto lock = state_.locks.FindWriter(span, kNewest)) return lock;
    return state_.tombstones.FindPrepared(span, kNewest);
  }
  std::optional<Blocker> FindWriter(const std::string& key) const {
    if (state_.tombstones.all().empty()) return state_.locks.FindWriter(key, kNewest);
    return FindWriter(Span::OfKey(key));
  }

  bool IsWellFormed() {
    const auto is_known = [](const v1::Write& write) {
      return v1::Write::Op_IsValid(write.op()) && write.key().size() <= kKeyBytesMax;
    };
    const bool is_good = part_.id().size() == kIdBytes && StampOfId(part_.id()) >= 0 &&
                         StampOfId(part_.id()) <= state_.head.time &&
                         (!is_alone() || !part_.writes().empty()) &&
                         std::ranges::all_of(part_.writes(), is_known);
    if (!is_good) return Refuse(Result::MALFORMED);
    return true;
  }

  bool IsInRange() {
    const Span& own = state_.descriptor.range;
    const auto moved = [&](const std::string& key) {
      own.CopyTo(*result_.mutable_range());
      return Refuse(Result::MOVED, key);
    };
    if (!is_alone() && !own.Contains(part_.anchor())) return moved(part_.anchor());
    for (const std::string& key : part_.read_keys()) {
      if (!own.Contains(key)) return moved(key);
    }
    for (const v1::KeyRange& range : part_.read_ranges()) spans_.push_back(Span::Of(range));
    for (const v1::Write& write : part_.writes()) {
      if (!own.Contains(write.key())) return moved(write.key());
      // Until it is resolved, nobody may insert into a range that is deleted.
      if (write.op() == v1::Write::DELETE_RANGE) spans_.push_back(DeletedSpan(write));
    }
    for (const Span& span : spans_) {
      if (span.is_empty() || !own.Covers(span)) return moved(span.begin);
    }
    return true;
  }

  // With the epoch, a partition gets all of a transaction's keys in its range as one part. A
  // transaction that may be sent again is only taken in the ranges that it began with. Otherwise it
  // could commit once for each way to cut it.
  bool FitsTransfers() {
    const Descriptor& own = state_.descriptor;
    const bool needs_epoch = !is_alone() || !part_.sent_once();
    if (needs_epoch && std::max<uint64_t>(part_.epoch(), 1) != own.epoch)
      return Refuse(Result::MOVED);
    if (!part_.sent_once() && StampOfId(part_.id()) < own.resized_at &&
        !mutant::Enabled(mutant::kM532RepeatedAcrossSplit))
      return Refuse(Result::RESIZED);
    const bool is_frozen =
        state_.is_exporting() && state_.head.time < state_.transfer.frozen_until();
    if (is_frozen) return Refuse(Result::FROZEN);
    return true;
  }

  // Whether the transaction has neither been here nor been settled.
  absl::StatusOr<bool> IsNew() {
    const std::string& id = part_.id();
    if (const Vote* vote = state_.votes.Find(id)) {
      marks::Reach(kMarkPartSentAgain);
      Describe(*vote, result_);
      return false;
    }
    // Whatever the client promised: a second tombstone under the id could overwrite the first.
    for (const Tombstone& one : state_.tombstones.all()) {
      if (one.id != id) continue;
      result_.set_stamp(one.stamp);
      return Refuse(Result::COMMITTED);
    }
    if (!part_.sent_once()) {
      ASSIGN_OR_RETURN(const std::optional<Stamp> commit,
                       is_alone() ? versions_.WrittenBy(fiber_, part_.writes(0).key(), id)
                                  : ReadRecord(fiber_, store_, part_.anchor(), id));
      if (commit.value_or(0) != 0) {
        marks::Reach(kMarkPartSentAgain);
        result_.set_stamp(*commit);
        return Refuse(Result::COMMITTED);
      }
    }
    if (StampOfId(id) > state_.head.refused) {
      return true;
    }
    // Clients ask for the outcome at any key that they write, others at the anchor.
    for (int i = is_alone() ? 0 : -1; i < part_.writes_size(); ++i) {
      const std::string& key = i < 0 ? part_.anchor() : part_.writes(i).key();
      ASSIGN_OR_RETURN(const std::optional<Stamp> record, ReadRecord(fiber_, store_, key, id));
      marks::Sometimes(record == 0, kMarkPartAfterSettle);
      if (record == 0) return Refuse(Result::ABORTED, key);
    }
    return true;
  }

  bool IsYoung() {
    const Head& head = state_.head;
    const Stamp begun = StampOfId(part_.id());
    const Stamp repaired_at = state_.descriptor.repaired_at;
    const bool has_expired = head.time - begun > state_.descriptor.lifetime.count() ||
                             (repaired_at != 0 && begun <= repaired_at);
    const bool is_swept = has_reads() && part_.read_stamp() < head.horizon;
    result_.set_stamp(head.time);
    if (has_expired || is_swept) return Refuse(Result::TOO_OLD);
    return true;
  }

  bool ReadsAreUnlocked() {
    for (const std::string& key : part_.read_keys()) {
      if (const auto lock = FindWriter(key)) return Refuse(*lock);
    }
    const bool skips_deletions = mutant::Enabled(mutant::kM460RangeDeletionIgnoresLocks);
    const size_t count = skips_deletions ? part_.read_ranges().size() : spans_.size();
    for (size_t i = 0; i < count; ++i) {
      if (const auto lock = FindWriter(spans_[i])) return Refuse(*lock);
    }
    return true;
  }

  absl::StatusOr<bool> ReadsHold() {
    if (state_.head.changed <= part_.read_stamp()) return true;
    const auto holds = [&](const std::string& key, const std::optional<Version>& newest) {
      if (!newest || newest->stamp <= part_.read_stamp()) return true;
      return Refuse(Result::CONFLICT, key, newest->id);
    };
    for (const std::string& key : part_.read_keys()) {
      ASSIGN_OR_RETURN(const std::optional<Version> newest, versions_.Find(fiber_, key, kNewest));
      if (!holds(key, newest)) return false;
    }
    const auto read = std::span(spans_).first(static_cast<size_t>(part_.read_ranges_size()));
    if (state_.optimistic_locks.Holds(part_.id(), read, part_.validated_at())) return true;
    bool all_hold = true;
    const auto visit = [&](const std::string& key, const std::optional<Version>& newest) {
      all_hold = MayValidate(key, newest) && holds(key, newest);
      return all_hold;
    };
    for (size_t i = 0; all_hold && i < read.size(); ++i) {
      RETURN_IF_ERROR(versions_.Walk(fiber_, read[i], kNewest, visit));
    }
    if (result_.code() == Result::UNVALIDATED) {
      state_.optimistic_locks.Take(store_, part_.id(), read, state_.head.time);
    }
    return all_hold;
  }

  bool MayValidate(const std::string& key, const std::optional<Version>& newest) {
    if (!part_.allows_large_ranges()) return MayLookAt(key);
    if (looked_at_ >= kKeysPerEntry()) return Refuse(Result::UNVALIDATED);
    looked_at_ += CostOf(newest);
    return true;
  }

  bool MayLookAt(const std::string& key) {
    if (++looked_at_ > kCheckedKeysMax) return Refuse(Result::TOO_LARGE, key);
    return true;
  }

  // With the earlier writes of this part.
  absl::StatusOr<std::optional<std::string>> ValueOf(const std::string& key) {
    if (const auto own = changes_.find(key); own != changes_.end()) return own->second;
    if (!tombstones_.empty() && MeetsOwnTombstone(Span::OfKey(key)))
      return std::optional<std::string>();
    ASSIGN_OR_RETURN(const std::optional<Version> newest, versions_.Find(fiber_, key, kNewest));
    if (!newest || newest->is_deletion) return std::optional<std::string>();
    return std::optional<std::string>(newest->value);
  }

  absl::StatusOr<bool> Evaluate(v1::Write& write) {
    const std::string& key = write.key();
    // A lock comes first: the value may be another one when it is gone.
    if (const auto lock = FindWriter(key)) return Refuse(*lock);
    if (write.op() == v1::Write::DELETE_RANGE) return DeleteRange(DeletedSpan(write));
    std::optional<std::string> value;
    if (write.op() == v1::Write::ADD || write.op() == v1::Write::MAX) {
      ASSIGN_OR_RETURN(const std::optional<std::string> current, ValueOf(key));
      value = Combine(write.op() == v1::Write::ADD, current, write.value());
      if (!value) return Refuse(Result::NOT_A_NUMBER, key);
      counters_.insert(key);
    } else if (write.op() != v1::Write::DELETE) {
      if (write.op() == v1::Write::PUT_IF_ABSENT) {
        ASSIGN_OR_RETURN(const std::optional<std::string> current, ValueOf(key));
        if (current) return Refuse(Result::EXISTS, key);
      }
      value = std::move(*write.mutable_value());
    }
    changes_[key] = std::move(value);
    return true;
  }

  absl::StatusOr<bool> DeleteRange(const Span& span) {
    for (auto own = changes_.lower_bound(span.begin);
         own != changes_.end() && span.EndsAfter(own->first); ++own) {
      own->second.reset();
    }
    // Every write leaves a version at its key, by which its outcome can be asked for.
    changes_[span.begin].reset();
    if (part_.allows_large_ranges()) return DeleteAnyRange(span);
    bool fits = true;
    RETURN_IF_ERROR(
        versions_.Walk(fiber_, span, kNewest, [&](const std::string& key, const auto& newest) {
          if (newest && !newest->is_deletion) changes_[key].reset();
          fits = MayLookAt(key) &&
                 (changes_.size() <= kTransactionKeysMax || Refuse(Result::TOO_LARGE, key));
          return fits;
        }));
    return fits;
  }

  // Deletes the first keys one by one, and leaves the others to a tombstone.
  absl::StatusOr<bool> DeleteAnyRange(const Span& span) {
    const size_t limit = std::min(looked_at_ + kKeysPerEntry(), kCheckedKeysMax);
    const auto visit = [&](const std::string& key, const std::optional<Version>& newest) {
      if (looked_at_ >= limit || changes_.size() >= kTransactionKeysMax) {
        PlanTombstone({key, span.end});
        return false;
      }
      looked_at_ += CostOf(newest);
      if (newest && !newest->is_deletion) changes_[key].reset();
      return true;
    };
    RETURN_IF_ERROR(versions_.Walk(fiber_, span, kNewest, visit));
    if (tombstones_.size() > kTombstonesMax) return Refuse(Result::TOO_LARGE, span.begin);
    return true;
  }

  void PlanTombstone(Span span) {
    std::erase_if(tombstones_, [&](const Span& other) {
      if (!other.Overlaps(span)) return false;
      span.begin = std::min(span.begin, other.begin);
      if (!span.Covers(other)) span.end = other.end;
      return true;
    });
    tombstones_.push_back(std::move(span));
  }

  bool MeetsOwnTombstone(const Span& span) const {
    return std::ranges::any_of(tombstones_, [&](const Span& own) { return own.Overlaps(span); });
  }

  bool TombstonesFit() {
    for (const Span& span : tombstones_) {
      if (const auto lock = state_.locks.FindReader(span)) return Refuse(*lock);
    }
    return tombstones_.empty() || state_.tombstones.all().size() < kTombstonesMax ||
           Refuse(Result::TOO_MANY_TOMBSTONES);
  }

  void AddTombstones() {
    for (const Span& span : tombstones_) {
      state_.tombstones.Add(store_, {state_.head.time, part_.id(), span, is_alone()});
      state_.tombstones_changed_at = state_.head.index;
    }
  }

  // A prepared write counts too, so resolving it later concerns neither of the two.
  void AnnounceWrites() {
    state_.deleted_runs.Cut(changes_);
    state_.optimistic_locks.Release(store_, part_.id());
    state_.optimistic_locks.Break(store_, [&](const Span& span) {
      const auto first = changes_.lower_bound(span.begin);
      return (first != changes_.end() && span.EndsAfter(first->first)) || MeetsOwnTombstone(span);
    });
  }

  bool ChangesAreUnlocked() {
    for (const auto& [key, value] : changes_) {
      if (const auto lock = FindWriter(key)) return Refuse(*lock);
      const auto lock = state_.locks.FindReader(key);
      marks::Sometimes(lock.has_value(), kMarkMetReadLock);
      if (lock) return Refuse(*lock);
    }
    const size_t wanted = changes_.size() + spans_.size() + part_.read_keys().size();
    return is_alone() || state_.locks.size() + wanted <= kOpenLocksMax ||
           Refuse(Result::TOO_MANY_LOCKS);
  }

  void Succeed(Result::Code code) {
    result_.set_code(code);
    for (const std::string& key : counters_) {
      const std::optional<std::string>& value = changes_.at(key);
      if (!value) continue;
      v1::Row& row = *result_.add_rows();
      row.set_key(key);
      row.set_value(*value);
    }
  }

  void Commit() {
    const Stamp stamp = state_.head.time;
    for (const auto& [key, value] : changes_) {
      const std::string_view bytes = value ? std::string_view(*value) : std::string_view();
      store_.Put(kVersions, VersionKey(key, stamp),
                 EncodeVersion({stamp, !value, part_.id(), bytes}));
    }
    state_.head.changed = stamp;
    Succeed(Result::DONE);
  }

  void CastVote() {
    const Stamp stamp = state_.head.time;
    for (const std::string& key : part_.read_keys()) spans_.push_back(Span::OfKey(key));
    state_.locks.Take(store_, part_.id(), stamp, part_.anchor(), changes_, std::move(spans_));
    state_.votes.Put(
        store_, part_.id(),
        {part_.anchor(), stamp, false, {part_.anchors().begin(), part_.anchors().end()}});
    Succeed(Result::VOTED);
  }

  Fiber& fiber_;
  PartitionState& state_;
  machine::StoreTransaction& store_;
  internal::Part& part_;
  Result& result_;
  Versions versions_;
  std::vector<Span> spans_;  // the ranges that were read, then those that are deleted
  Changes changes_;
  std::vector<Span> tombstones_;    // disjoint; `changes_` take precedence
  std::set<std::string> counters_;  // keys of ADD and MAX
  size_t looked_at_ = 0;
};

}  // namespace

absl::Status ApplyPart(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                       internal::Part& part, internal::Result& result) {
  return PartRun(fiber, state, store, part, result).Run();
}

}  // namespace lockstep::ranges
