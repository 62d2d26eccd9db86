#include "ranges/state/reading.h"

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "ranges/proto/partition.pb.h"
#include "ranges/state/marks.h"
#include "ranges/state/versions.h"

namespace lockstep::ranges {
namespace {

// Deleted keys fill no page. A read stops after so many keys all the same, so that others get a
// turn.
constexpr limits::Tunable<size_t> kKeysPerReadMax{"ranges.keys_per_read", 20'000, 1, 8};
constexpr size_t kRowOverheadBytes = 16;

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

absl::Status ReadRange(Fiber& fiber, Versions& versions, const internal::Query::Read& read,
                       internal::Answer& answer) {
  const v1::RangeRead& range = read.range();
  const Span span = Span::Of(range.range());
  internal::Result& result = *answer.mutable_result();
  size_t bytes = 0;
  size_t keys = 0;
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

absl::Status ReadRows(Fiber& fiber, const PartitionState& state, const machine::StoreView& view,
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
  const uint64_t released_at = state.released_at;
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  // A batch that is not visible yet has released locks: the view has them, and not their versions.
  for (size_t i = 0; !lock && head.index < released_at && i < spans.size(); ++i) {
    ASSIGN_OR_RETURN(lock, FindWriterInRows(fiber, view, spans[i], read.stamp()));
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
  Versions versions(view);
  return read.has_range() ? ReadRange(fiber, versions, read, answer)
                          : ReadKeys(fiber, versions, read, result);
}

}  // namespace lockstep::ranges
