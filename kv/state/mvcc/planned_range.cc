#include "kv/state/mvcc/planned_range.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/base/varint.h"
#include "framework/fiber/client_limit.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/mvcc/proto_fields.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

constexpr limits::Tunable<size_t> kPlannedBatchBytes{"kv.planned_batch_bytes", size_t{256} * 1024,
                                                     1, 512};
// What ScanPacer is told for a point read.
constexpr size_t kSortedLookupBytes = 4096;

size_t DelimitedBytes(size_t payload) {
  return payload == 0 ? 0 : 1 + base::VarintBytes(payload) + payload;
}

// Whether the values add so little to the keys that holding them beats two lookups for each.
absl::StatusOr<bool> HasFewValueBytes(Fiber& fiber, const PlanSource& source,
                                      const etcdserverpb::RangeRequest& request) {
  if (request.keys_only() || request.count_only()) return true;
  constexpr size_t kValueToKeyRatioMax = 8;
  const size_t bytes_max = source.meter.free_bytes() / 2;
  size_t keys = 0;
  size_t values = 0;
  const auto add = [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
    keys += ObjectBytes(key, "");
    values += record.value_bytes();
    return keys + values <= bytes_max;
  };
  RETURN_IF_ERROR(VisitMatches(fiber, source.view, source.head, request, 0, add).status());
  return keys + values <= bytes_max && values <= kValueToKeyRatioMax * keys;
}

}  // namespace

absl::Status PlannedRange::Measure(Fiber& fiber) {
  return NeedsSorting(request_) || request_.count_only() ? MeasureSorted(fiber)
                                                         : MeasureInKeyOrder(fiber);
}

absl::Status PlannedRange::MeasureInKeyOrder(Fiber& fiber) {
  int64_t keys = 0;
  size_t batch_end = 0;
  bool has_more = false;
  const auto add = [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
    has_more = request_.limit() > 0 && keys++ == request_.limit();
    if (has_more) return false;
    if (bytes_ >= batch_end) {
      batch_keys_.push_back(0);
      batch_end = bytes_ + kPlannedBatchBytes();
    }
    ++batch_keys_.back();
    bytes_ += KeyFieldBytes(key, record);
    return bytes_ <= kResponseBytesCeiling;
  };
  ASSIGN_OR_RETURN(int64_t count,
                   VisitMatches(fiber, source_.view, source_.head, request_, 0, add));
  if (has_more) {
    etcdserverpb::RangeRequest counting = request_;
    counting.set_count_only(true);
    etcdserverpb::RangeResponse all;
    RETURN_IF_ERROR(
        ExecuteRange(fiber, source_.view, source_.head, counting, all, &source_.counts).status());
    count = all.count();
  }
  SetTail(has_more, count);
  return absl::OkStatus();
}

absl::Status PlannedRange::MeasureSorted(Fiber& fiber) {
  ASSIGN_OR_RETURN(const bool is_held, HasFewValueBytes(fiber, source_, request_));
  etcdserverpb::RangeRequest sorting = request_;
  if (!is_held) sorting.set_keys_only(true);
  etcdserverpb::RangeResponse sorted;
  RETURN_IF_ERROR(ExecuteRange(fiber, source_.view, source_.head, sorting, sorted, &source_.counts,
                               &source_.meter)
                      .status());
  if (source_.meter.is_exceeded()) return absl::OkStatus();
  const auto add = [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
    bytes_ += KeyFieldBytes(key, record);
    return true;
  };
  auto& kvs = *sorted.mutable_kvs();
  std::reverse(kvs.pointer_begin(), kvs.pointer_end());
  for (ScanPacer pacer; !kvs.empty(); pacer.Pass(fiber, kSortedLookupBytes)) {
    const std::unique_ptr<mvccpb::KeyValue> kv(kvs.ReleaseLast());
    if (is_held) {
      AppendField(BytesTag(etcdserverpb::RangeResponse::kKvsFieldNumber), kv->SerializeAsString(),
                  tail_);
      continue;
    }
    sorted_keys_.push_back(std::move(*kv->mutable_key()));
    RETURN_IF_ERROR(VisitSorted(fiber, sorted_keys_.back(), /*needs_value=*/false, add));
  }
  SetTail(sorted.more(), sorted.count());
  return absl::OkStatus();
}

absl::Status PlannedRange::VisitSorted(Fiber& fiber, const std::string& key, bool needs_value,
                                       VersionVisitor visitor) const {
  etcdserverpb::RangeRequest point;
  point.set_key(key);
  point.set_revision(request_.revision());
  return VisitMatches(fiber, source_.view, source_.head, point, needs_value ? 1 : 0, visitor)
      .status();
}

absl::Status PlannedRange::Write(Fiber& fiber, ResponseSink sink) const {
  std::string batch;
  std::string next_key;
  int64_t keys_left = 0;
  const auto add = [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
    AppendKeyField(key, record, batch);
    if (--keys_left > 0) return true;
    next_key.assign(key).push_back('\0');
    return false;
  };
  etcdserverpb::RangeRequest rest = request_;
  for (const int64_t keys : batch_keys_) {
    keys_left = keys;
    RETURN_IF_ERROR(VisitMatches(fiber, source_.view, source_.head, rest, keys, add).status());
    rest.set_key(next_key);
    RETURN_IF_ERROR(sink(batch));
    batch.clear();
    fiber::YieldTurn(fiber);
  }
  ScanPacer pacer;
  for (const std::string& key : sorted_keys_) {
    RETURN_IF_ERROR(VisitSorted(fiber, key, /*needs_value=*/true, add));
    RETURN_IF_ERROR(sink(batch));
    pacer.Pass(fiber, kSortedLookupBytes + batch.size());
    batch.clear();
  }
  return sink(tail_);
}

void PlannedRange::SetTail(bool has_more, int64_t count) {
  using etcdserverpb::RangeResponse;
  AppendField(NumberTag(RangeResponse::kMoreFieldNumber), has_more ? 1 : 0, tail_);
  AppendField(NumberTag(RangeResponse::kCountFieldNumber), count, tail_);
  bytes_ += tail_.size();
}

size_t PlannedRange::KeyFieldBytes(std::string_view key, const Record& record) const {
  const size_t value = request_.keys_only() ? 0 : DelimitedBytes(record.value_bytes());
  return DelimitedBytes(KeyValueBytes(key, record.WithoutValue()) + value);
}

void PlannedRange::AppendKeyField(std::string_view key, Record record, std::string& out) const {
  if (request_.keys_only()) record.value = {};
  AppendField(BytesTag(etcdserverpb::RangeResponse::kKvsFieldNumber),
              static_cast<int64_t>(KeyValueBytes(key, record)), out);
  AppendKeyValue(key, record, out);
}

}  // namespace lockstep::kv
