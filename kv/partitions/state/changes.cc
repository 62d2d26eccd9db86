#include "kv/partitions/state/changes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/state/mutants.h"
#include "kv/partitions/state/versions.h"

namespace lockstep::ranges {
namespace {

// Keys and versions that one query looks at, so that others get a turn.
constexpr limits::Tunable<size_t> kChangeStepsMax{"ranges.change_steps", 10'000, 8, 32};

class ChangeCollector final {
 public:
  ChangeCollector(const machine::StoreView& view, const Tombstones& tombstones,
                  const internal::Query::Read& read, internal::Answer& answer)
      : view_(view), tombstones_(tombstones), read_(read), answer_(answer) {}

  absl::Status Collect(Fiber& fiber, const ChangedKeys& keys) {
    if (!keys || HasTombstoneInWindow()) return Scan(fiber);
    for (auto key = keys->begin(); key != keys->end() && !answer_.has_rest(); ++key)
      RETURN_IF_ERROR(AddKey(fiber, *key));
    return absl::OkStatus();
  }

 private:
  // The journal learns of its keys only as it is expanded.
  bool HasTombstoneInWindow() const {
    return std::ranges::any_of(tombstones_.all(), [&](const Tombstone& one) {
      return one.stamp > read_.changes_after() && one.stamp <= read_.stamp() &&
             one.span.Overlaps(span_);
    });
  }

  absl::Status Scan(Fiber& fiber) {
    absl::Status status;
    const auto visit = [&](const std::string& key, const std::optional<Version>& newest) {
      if (!newest || newest->stamp <= read_.changes_after()) return TakeStep(key, 0);
      status = AddKey(fiber, key);
      return status.ok() && !answer_.has_rest();
    };
    RETURN_IF_ERROR(Versions(view_, &tombstones_).Walk(fiber, span_, read_.stamp(), visit));
    return status;
  }

  // False: the page ends here.
  bool TakeStep(const std::string& key, Stamp seen) {
    if (++steps_ <= kChangeStepsMax() && bytes_ <= read_.bytes_max()) return true;
    Span{key, span_.end}.CopyTo(*answer_.mutable_rest());
    answer_.set_seen(seen);
    return false;
  }

  absl::Status AddKey(Fiber& fiber, const std::string& key) {
    Stamp seen = std::max(read_.changes_after(), key == span_.begin ? read_.seen() : 0);
    ASSIGN_OR_RETURN(const std::optional<Version> first, stored_.Find(fiber, key, seen));
    Stamp put_at = first && !first->is_deletion ? first->stamp : 0;  // 0: the key does not exist
    while (TakeStep(key, seen)) {
      ASSIGN_OR_RETURN(const std::optional<Version> next, NextVersion(fiber, key, seen));
      const Version cover = tombstones_.Cover(key, {put_at, put_at == 0, {}, {}},
                                              next ? next->stamp - 1 : read_.stamp());
      if (cover.stamp > seen) Add(key, cover);
      if (!next) break;
      if (!next->is_deletion || !cover.is_deletion) Add(key, *next);
      seen = next->stamp;
      put_at = next->is_deletion ? 0 : seen;
    }
    return absl::OkStatus();
  }

  // The key's oldest stored version after `seen`, if that is in the window.
  absl::StatusOr<std::optional<Version>> NextVersion(Fiber& fiber, const std::string& key,
                                                     Stamp seen) {
    const std::string prefix = RowsOf(key);
    rows_->SeekBefore(fiber, VersionKey(key, seen));
    RETURN_IF_ERROR(rows_->status());
    if (!rows_->Valid() || !rows_->key().starts_with(prefix)) return std::optional<Version>();
    ASSIGN_OR_RETURN(const Version version,
                     DecodeVersion(rows_->key().substr(prefix.size()), rows_->value()));
    return version.stamp <= read_.stamp() ? std::optional(version) : std::nullopt;
  }

  void Add(const std::string& key, const Version& version) {
    if (mutant::Enabled(mutant::kM541FeedSkipsOverwritten) && !answer_.changes().empty() &&
        answer_.changes().rbegin()->key() == key) {
      answer_.mutable_changes()->RemoveLast();
    }
    v1::Change& change = *answer_.add_changes();
    change.set_key(key);
    change.set_value(std::string(version.value));
    change.set_stamp(version.stamp);
    change.set_deleted(version.is_deletion);
    bytes_ += change.ByteSizeLong();
  }

  const machine::StoreView& view_;
  const Tombstones& tombstones_;
  const internal::Query::Read& read_;
  internal::Answer& answer_;
  const Span span_ = Span::Of(read_.range().range());
  Versions stored_{view_};
  const std::unique_ptr<machine::Iterator> rows_ = view_.NewIterator(kVersions);
  size_t steps_ = 0;
  size_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<ChangedKeys> FindChangedKeys(PartitionState& state,
                                            const internal::Query::Read& read) {
  WriteJournal& journal = state.journal;
  journal.Keep(state.head.time);
  const Stamp after = read.changes_after();
  const bool lacks_imports =
      after < state.descriptor.resized_at && !mutant::Enabled(mutant::kM540FeedTrustsJournal);
  marks::Sometimes(lacks_imports, {"feed.across_transfer"});
  if (after < journal.since() || lacks_imports) return std::nullopt;
  const Span bounds = RowsOfSpan(Span::Of(read.range().range()));
  std::set<std::string> keys;
  // To the journal's end, because an entry after the window may resolve a lock into it.
  for (size_t i = journal.FirstAfter(after); i < journal.writes().size(); ++i) {
    const WriteJournal::Write& write = journal.writes()[i];
    if (write.is_record || !bounds.Contains(write.row_key)) continue;
    ASSIGN_OR_RETURN(RowPlace place, SplitRowKey(write.row_key));
    keys.insert(std::move(place.key));
  }
  return keys;
}

absl::Status ReadChanges(Fiber& fiber, const machine::StoreView& view, const Head& head,
                         const Tombstones& tombstones, const ChangedKeys& keys,
                         const internal::Query::Read& read, internal::Answer& answer) {
  if (head.changed <= read.changes_after()) return absl::OkStatus();
  if (read.changes_after() >= head.horizon)
    return ChangeCollector(view, tombstones, read, answer).Collect(fiber, keys);
  answer.mutable_result()->set_code(internal::Result::TOO_OLD);
  answer.mutable_result()->set_stamp(head.horizon);
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
