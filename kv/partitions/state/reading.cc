#include "kv/partitions/state/reading.h"

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/changes.h"
#include "kv/partitions/state/marks.h"
#include "kv/partitions/state/versions.h"

namespace lockstep::ranges {
namespace {

// Deleted keys fill no page. A read stops after so many keys all the same, so that others get a
// turn.
constexpr limits::Tunable<size_t> kKeysPerReadMax{"ranges.keys_per_read", 20'000, 1, 8};
constexpr size_t kRowOverheadBytes = 16;
constexpr limits::Tunable<size_t> kCachedRunKeysMin{"ranges.deleted_run_keys", 64, 1, 2};

// What a query needs of the state, which may change whenever the query suspends.
class ViewReader final {
 public:
  ViewReader(PartitionState& state, const machine::StoreView& view)
      : state_(state), view_(view), tombstones_(state.tombstones), versions_(view, &tombstones_) {}

  // `from`: where a forward walk will begin. REQUIRES: nothing has suspended since the view was
  // taken.
  absl::Status Open(Fiber& fiber, const std::string& from, Stamp at) {
    at_ = at;
    run_ = state_.deleted_runs.Find(from, at);
    const uint64_t changed_at = state_.tombstones_changed_at;
    ASSIGN_OR_RETURN(head_, ReadHead(fiber, view_));
    if (head_.index < changed_at) {
      ASSIGN_OR_RETURN(tombstones_, Tombstones::Read(fiber, view_));
    }
    return absl::OkStatus();
  }

  // Moves the span's begin past keys that were deleted by the stamp and not written since. Returns
  // how many it had to look at.
  absl::StatusOr<size_t> SkipDeleted(Fiber& fiber, Span& span) {
    size_t keys = 0;
    span.begin = run_.end;
    const auto visit = [&](const std::string& key, const std::optional<Version>& newest) {
      if (!newest || !newest->is_deletion || newest->stamp > at_ || keys == kKeysPerReadMax())
        return false;
      ++keys;
      run_.end.assign(key).push_back('\0');
      run_.stamp = std::max(run_.stamp, newest->stamp);
      return true;
    };
    RETURN_IF_ERROR(versions_.Walk(fiber, span, kNewest, visit));
    span.begin = run_.end;
    // A command that the view lacks may have written into the run.
    if (keys >= kCachedRunKeysMin() && state_.head.index == head_.index &&
        !state_.locks.FindWriter(Span{run_.begin, run_.end}, kNewest)) {
      state_.deleted_runs.Add(run_);
    }
    return keys;
  }

  // False: the view is older than the range, and may lack its rows.
  bool has_range() const { return head_.time >= resized_at_; }
  const Head& head() const { return head_; }
  const Tombstones& tombstones() const { return tombstones_; }
  Versions& versions() { return versions_; }

 private:
  PartitionState& state_;
  const machine::StoreView& view_;
  Tombstones tombstones_;
  Versions versions_;
  const Stamp resized_at_ = state_.descriptor.resized_at;
  Head head_;
  Stamp at_ = 0;
  DeletedRun run_;
};

std::vector<Span> SpansOf(const internal::Query::Read& read) {
  std::vector<Span> spans;
  if (read.has_range()) spans.push_back(Span::Of(read.range().range()));
  for (const std::string& key : read.keys()) spans.push_back(Span::OfKey(key));
  return spans;
}

// Returns its size.
size_t AddRow(const std::string& key, const Version& version, internal::Result& result) {
  v1::Row& row = *result.add_rows();
  row.set_key(key);
  row.set_value(version.value.data(), version.value.size());
  row.set_stamp(version.stamp);
  return key.size() + version.value.size() + kRowOverheadBytes;
}

absl::Status ReadKeys(Fiber& fiber, Versions& versions, const internal::Query::Read& read,
                      internal::Result& result) {
  size_t bytes = 0;
  for (const std::string& key : read.keys()) {
    ASSIGN_OR_RETURN(const std::optional<Version> version, versions.Find(fiber, key, read.stamp()));
    if (version && !version->is_deletion) bytes += AddRow(key, *version, result);
    if (bytes <= read.bytes_max()) continue;
    result.Clear();
    result.set_code(internal::Result::TOO_LARGE);
    break;
  }
  return absl::OkStatus();
}

absl::Status ReadRange(Fiber& fiber, ViewReader& reader, const internal::Query::Read& read,
                       internal::Answer& answer) {
  const v1::RangeRead& range = read.range();
  Span span = Span::Of(range.range());
  Versions& versions = reader.versions();
  internal::Result& result = *answer.mutable_result();
  size_t bytes = 0;
  size_t keys = 0;
  if (!range.reverse()) {
    ASSIGN_OR_RETURN(keys, reader.SkipDeleted(fiber, span));
  }
  const auto visit = [&](const std::string& key, const std::optional<Version>& version) {
    const bool has_enough =
        range.limit() != 0 && static_cast<uint64_t>(result.rows_size()) >= range.limit();
    if (has_enough || (bytes > 0 && bytes >= read.bytes_max()) || ++keys > kKeysPerReadMax()) {
      const Span rest = range.reverse() ? Span{span.begin, key + '\0'} : Span{key, span.end};
      rest.CopyTo(*answer.mutable_rest());
      return false;
    }
    if (version && !version->is_deletion) bytes += AddRow(key, *version, result);
    return true;
  };
  return range.reverse() ? versions.WalkBackward(fiber, span, read.stamp(), visit)
                         : versions.Walk(fiber, span, read.stamp(), visit);
}

}  // namespace

absl::Status ReadRows(Fiber& fiber, PartitionState& state, const machine::StoreView& view,
                      const internal::Query::Read& read, internal::Answer& answer) {
  internal::Result& result = *answer.mutable_result();
  const std::vector<Span> spans = SpansOf(read);
  std::optional<Blocker> lock;
  for (const Span& span : spans) {
    if (!state.descriptor.range.Covers(span)) {
      result.set_code(internal::Result::MOVED);
      state.descriptor.range.CopyTo(*result.mutable_range());
      return absl::OkStatus();
    }
    if (!lock) lock = state.locks.FindWriter(span, read.stamp());
  }
  const bool is_feed = read.has_range() && read.changes_after() > 0;
  ChangedKeys changed;
  if (is_feed && !lock) {
    ASSIGN_OR_RETURN(changed, FindChangedKeys(state, read));
  }
  const uint64_t released_at = state.released_at;
  ViewReader reader(state, view);
  RETURN_IF_ERROR(reader.Open(fiber, read.range().range().begin(), read.stamp()));
  if (!reader.has_range()) {
    result.set_code(internal::Result::MOVED);
    return absl::OkStatus();
  }
  const Head& head = reader.head();
  // A batch that is not visible yet has released locks: the view has them, and not their versions.
  for (size_t i = 0; !lock && head.index < released_at && i < spans.size(); ++i) {
    ASSIGN_OR_RETURN(lock, FindWriterInRows(fiber, view, spans[i], read.stamp()));
  }
  for (size_t i = 0; !lock && i < spans.size(); ++i) {
    lock = reader.tombstones().FindPrepared(spans[i], read.stamp());
  }
  if (read.stamp() < head.horizon) {
    marks::Reach(kMarkReadTooOld);
    result.set_code(internal::Result::TOO_OLD);
    result.set_stamp(head.horizon);
    return absl::OkStatus();
  }
  if (lock) {
    marks::Reach(kMarkReadMetLock);
    result.set_code(internal::Result::LOCKED);
    result.set_key(lock->key);
    result.set_other(lock->id);
    return absl::OkStatus();
  }
  result.set_code(internal::Result::DONE);
  result.set_stamp(head.time);
  if (is_feed) return ReadChanges(fiber, view, head, reader.tombstones(), changed, read, answer);
  return read.has_range() ? ReadRange(fiber, reader, read, answer)
                          : ReadKeys(fiber, reader.versions(), read, result);
}

absl::Status ValidateRange(Fiber& fiber, PartitionState& state, const machine::StoreView& view,
                           const internal::Query::Validate& validate, internal::Answer& answer) {
  internal::Result& result = *answer.mutable_result();
  Span span = Span::Of(validate.range());
  if (!state.descriptor.range.Covers(span)) {
    result.set_code(internal::Result::MOVED);
    state.descriptor.range.CopyTo(*result.mutable_range());
    return absl::OkStatus();
  }
  ViewReader reader(state, view);
  RETURN_IF_ERROR(reader.Open(fiber, span.begin, validate.read_stamp()));
  if (!reader.has_range()) {
    result.set_code(internal::Result::MOVED);
    return absl::OkStatus();
  }
  result.set_code(internal::Result::DONE);
  result.set_stamp(reader.head().time);
  ASSIGN_OR_RETURN(size_t cost, reader.SkipDeleted(fiber, span));
  const auto visit = [&](const std::string& key, const std::optional<Version>& newest) {
    if (cost >= kKeysPerReadMax()) {
      Span{key, span.end}.CopyTo(*answer.mutable_rest());
      return false;
    }
    cost += CostOf(newest);
    if (!newest || newest->stamp <= validate.read_stamp()) return true;
    result.set_code(internal::Result::CONFLICT);
    result.set_key(key);
    result.set_other(std::string(newest->id));
    return false;
  };
  return reader.versions().Walk(fiber, span, kNewest, visit);
}

}  // namespace lockstep::ranges
