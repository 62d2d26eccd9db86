#include "kv/state/mvcc/response_bound.h"

#include <cstdint>
#include <iterator>

#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/range.h"

namespace lockstep::kv {
namespace {

// REQUIRES: `inner` does not begin before `outer`.
bool CoversKeyRange(const KeyRange& outer, const KeyRange& inner) {
  if (outer.is_unbounded() || inner.is_point()) return outer.EndsAfter(inner.begin());
  return !outer.is_point() && !inner.is_unbounded() && inner.end() <= outer.end();
}

}  // namespace

bool ResponseBound::IsDeleted(const KeyRange& range) const {
  const auto next = deleted_.upper_bound(range.begin());
  return next != deleted_.begin() && CoversKeyRange(std::prev(next)->second, range);
}

void ResponseBound::NoteDeleted(const KeyRange& range) {
  if (!range.EndsAfter(range.begin()) || IsDeleted(range)) return;
  auto next = deleted_.lower_bound(range.begin());
  while (next != deleted_.end() && CoversKeyRange(range, next->second)) next = deleted_.erase(next);
  deleted_.emplace(range.begin(), range);
}

absl::Status ResponseBound::Add(Fiber& fiber, const etcdserverpb::RequestOp& op) {
  if (op.has_request_put()) return Add(fiber, op.request_put());
  if (op.has_request_delete_range()) return Add(fiber, op.request_delete_range());
  return op.has_request_range() ? AddRange(fiber, op.request_range()) : absl::OkStatus();
}

absl::Status ResponseBound::Add(Fiber& fiber, const etcdserverpb::PutRequest& put) {
  put_value_bytes_[put.key()] += put.value().size();
  has_kept_value_ |= put.ignore_value();
  return put.prev_kv() ? AddPrevious(fiber, put.key(), "") : absl::OkStatus();
}

absl::Status ResponseBound::Add(Fiber& fiber, const etcdserverpb::DeleteRangeRequest& deletion) {
  if (deletion.prev_kv()) {
    // As in etcd, the check for overlapping writes lets some deletions follow a put of their key.
    AddPuts(fiber, deletion.key(), deletion.range_end(), /*keys_only=*/false);
    RETURN_IF_ERROR(AddPrevious(fiber, deletion.key(), deletion.range_end()));
  }
  NoteDeleted(KeyRange(deletion.key(), deletion.range_end()));
  return absl::OkStatus();
}

void ResponseBound::AddPuts(Fiber& fiber, std::string_view key, std::string_view range_end,
                            bool keys_only) {
  const KeyRange range(key, range_end);
  for (auto put = put_value_bytes_.lower_bound(range.begin());
       put != put_value_bytes_.end() && range.EndsAfter(put->first) && bytes_ <= counted_max_;
       ++put) {
    bytes_ += ObjectBytes(put->first, "") + (keys_only ? 0 : put->second);
    pacer_.Pass(fiber, put->first.size());
  }
}

absl::Status ResponseBound::AddPrevious(Fiber& fiber, std::string_view key,
                                        std::string_view range_end) {
  etcdserverpb::RangeRequest range;
  range.set_key(key.data(), key.size());
  range.set_range_end(range_end.data(), range_end.size());
  return AddStored(fiber, range, /*takes_first=*/true);
}

absl::Status ResponseBound::AddRange(Fiber& fiber, const etcdserverpb::RangeRequest& range) {
  if (range.count_only()) return absl::OkStatus();
  if (range.revision() > 0) return AddStored(fiber, range, !NeedsSorting(range));
  AddPuts(fiber, range.key(), range.range_end(), range.keys_only());
  if (!has_kept_value_) {
    const bool may_lose_keys =
        !deleted_.empty() || (!put_value_bytes_.empty() && range.max_mod_revision() != 0);
    return AddStored(fiber, range, !may_lose_keys && !NeedsSorting(range));
  }
  // A put that keeps its value gives it a new revision.
  etcdserverpb::RangeRequest widened = range;
  widened.clear_min_mod_revision();
  return AddStored(fiber, widened, /*takes_first=*/false);
}

absl::Status ResponseBound::AddStored(Fiber& fiber, const etcdserverpb::RangeRequest& range,
                                      bool takes_first) {
  constexpr size_t kLookupCostBytes = 4096;
  if (bytes_ > counted_max_) return absl::OkStatus();
  pacer_.Pass(fiber, kLookupCostBytes);
  const size_t limit = range.limit() > 0 ? static_cast<size_t>(range.limit()) : SIZE_MAX;
  const size_t before = bytes_;
  size_t keys = 0;
  size_t sum = 0;
  size_t largest = 0;
  const auto add = [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
    if (range.revision() <= 0 && IsDeleted(KeyRange(key, "")) && !put_value_bytes_.contains(key))
      return true;
    const size_t bytes = ObjectBytes(key, "") + (range.keys_only() ? 0 : record.value_bytes());
    keys = std::min(keys + 1, limit);
    sum += bytes;
    largest = std::max(largest, bytes);
    bytes_ = before + std::min(sum, keys * largest);
    return bytes_ <= counted_max_ && (!takes_first || keys < limit);
  };
  return VisitMatches(fiber, view_, head_, range, /*values_max=*/0, add).status();
}

}  // namespace lockstep::kv
