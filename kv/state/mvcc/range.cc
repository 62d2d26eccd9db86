#include "kv/state/mvcc/range.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/machine/row_caching.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/command.h"
#include "kv/state/marks.h"
#include "kv/state/mvcc/key_counts.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/proto_fields.h"
#include "kv/state/mvcc/range_writer.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using mvccpb::KeyValue;

// Keys that are only counted, before KeyCounts is asked for the rest.
// At least 2, because KeyCounts does not count a single key.
constexpr limits::Tunable<int64_t> kWalkMax{"kv.counted_keys_walk", 64, 2, 8};

bool HasFilters(const RangeRequest& request) {
  return request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
         request.min_create_revision() != 0 || request.max_create_revision() != 0;
}

bool PassesFilters(const RangeRequest& request, const Record& record) {
  const auto within = [](int64_t value, int64_t min, int64_t max) {
    return (min == 0 || value >= min) && (max == 0 || value <= max);
  };
  return within(record.mod.main, request.min_mod_revision(), request.max_mod_revision()) &&
         within(record.create, request.min_create_revision(), request.max_create_revision());
}

// How many keys to collect before the rest is only counted: one more than the limit, which tells
// whether there are more. Filters and an explicit order need all. An order of NONE with a target
// other than the key does not: it sorts what the limit let through, as etcd does.
// A query in key order needs no more than that of the keys that pass its filters. A write collects
// them all, because what its meter counts decides its result, on older members too.
int64_t CollectMax(const RangeRequest& request, bool is_query) {
  constexpr int64_t kAll = std::numeric_limits<int64_t>::max();
  const bool in_key_order =
      request.sort_order() == RangeRequest::NONE ||
      (request.sort_order() == RangeRequest::ASCEND && request.sort_target() == RangeRequest::KEY);
  const bool all = request.limit() <= 0 || request.limit() == kAll || !in_key_order ||
                   (HasFilters(request) && (!is_query || NeedsSorting(request)));
  return all ? kAll : request.limit() + 1;
}

// Whether a orders before b by the request's target alone.
bool TargetLess(RangeRequest::SortTarget target, const KeyValue& a, const KeyValue& b) {
  switch (target) {
    case RangeRequest::VERSION:
      return a.version() < b.version();
    case RangeRequest::CREATE:
      return a.create_revision() < b.create_revision();
    case RangeRequest::MOD:
      return a.mod_revision() < b.mod_revision();
    case RangeRequest::VALUE:
      return a.value() < b.value();
    default:
      return a.key() < b.key();
  }
}

// Sorts what was collected in key order. Equal targets stay in key order, in both directions.
void Sort(Fiber& fiber, const RangeRequest& request, RangeResponse& response) {
  if (!NeedsSorting(request)) return;
  const bool descend = request.sort_order() == RangeRequest::DESCEND;
  auto& kvs = *response.mutable_kvs();
  // A fiber that is unwound within the sort would leave the response with duplicate pointers.
  std::vector<KeyValue*> order(kvs.pointer_begin(), kvs.pointer_end());
  ScanPacer pacer;
  std::stable_sort(order.begin(), order.end(), [&](const KeyValue* a, const KeyValue* b) {
    pacer.Pass(fiber, request.sort_target() == RangeRequest::VALUE ? a->value().size() : 0);
    return descend ? TargetLess(request.sort_target(), *b, *a)
                   : TargetLess(request.sort_target(), *a, *b);
  });
  std::copy(order.begin(), order.end(), kvs.pointer_begin());
}

// A sorted range with a limit holds only the keys that can still be in the answer, and one more,
// which tells that there are more.
void DropOutranked(Fiber& fiber, const RangeRequest& request, RangeResponse& response,
                   ResponseMeter* meter) {
  auto& kvs = *response.mutable_kvs();
  if (request.limit() <= 0 || kvs.size() / 2 <= request.limit()) return;
  Sort(fiber, request, response);
  for (ScanPacer pacer; kvs.size() > request.limit() + 1; pacer.Pass(fiber, 0)) {
    KeyValue& last = *kvs.rbegin();
    if (meter != nullptr) meter->Remove(ObjectBytes(last.key(), last.value()));
    // Protobuf keeps a removed element for reuse, with the memory of its strings.
    std::string().swap(*last.mutable_key());
    std::string().swap(*last.mutable_value());
    kvs.RemoveLast();
  }
}

// Without its value, if the request neither returns nor sorts by it.
Record Needed(const RangeRequest& request, Record record) {
  if (request.keys_only() && request.sort_target() != RangeRequest::VALUE) record.value = {};
  return record;
}

// False if the response is too large.
bool WriteKey(Fiber& fiber, std::string_view key, const Record& record, RangeWriter& writer,
              ResponseMeter* meter) {
  if (!MayGrow(fiber, meter, KeyValueBytes(key, record))) return false;
  writer.Add(key, record, /*has_value=*/true);
  return true;
}

void Truncate(const RangeRequest& request, RangeResponse& response) {
  auto& kvs = *response.mutable_kvs();
  if (request.limit() > 0 && kvs.size() > request.limit()) {
    response.set_more(true);
    while (kvs.size() > request.limit()) kvs.RemoveLast();
  }
  if (!request.keys_only()) return;
  for (KeyValue& kv : kvs) kv.clear_value();
}

// Sorted keys are scattered over the heap, so any one pass over all of them would stall the thread.
std::string EncodeAndFree(Fiber& fiber, RangeResponse& response, size_t& usual_bytes) {
  RangeWriter writer(fiber, response.header().revision(), usual_bytes);
  auto& kvs = *response.mutable_kvs();
  std::reverse(kvs.pointer_begin(), kvs.pointer_end());
  while (!kvs.empty()) {
    const std::unique_ptr<KeyValue> kv(kvs.ReleaseLast());
    Record record;
    record.create = kv->create_revision();
    record.mod.main = kv->mod_revision();
    record.version = kv->version();
    record.value = kv->value();
    record.lease = kv->lease();
    writer.Add(kv->key(), record, /*has_value=*/true);
  }
  return std::move(writer).Finish(response.more(), response.count());
}

// Visits the keys of the request as of its revision; refuses one that cannot be read.
// Only the first `returned_max` keys that pass the filters are sure to have their values.
absl::StatusOr<Verdict> Visit(Fiber& fiber, const machine::StoreView& view, const Head& head,
                              const RangeRequest& request, int64_t returned_max,
                              VersionVisitor visitor) {
  marks::Sometimes(request.revision() > head.revision, kMarkFutureRefused);
  if (request.revision() > head.revision) return &kFutureRevision;
  const int64_t revision = request.revision() > 0 ? request.revision() : head.revision;
  marks::Sometimes(revision < head.compacted, kMarkCompactedRefused);
  if (head.IsCompacted(revision)) return &kCompacted;
  const KeyRange range(request.key(), request.range_end());
  const bool newest = revision == head.revision;
  marks::Sometimes(!newest, kMarkReadOfThePast);
  if (request.keys_only() && request.sort_target() != RangeRequest::VALUE) returned_max = 0;
  const auto wants = [&](const Record& record) {
    return returned_max > 0 && PassesFilters(request, record) && returned_max-- > 0;
  };
  // A revision's row never changes, and only those are read that a key's row or history names.
  const machine::StoreView& cached = machine::WithRowCache(view);
  RETURN_IF_ERROR(newest ? VisitNewest(fiber, cached, range, visitor, wants)
                         : VisitAt(fiber, cached, range, revision, visitor, wants));
  return nullptr;
}

// Calls `collect` with the keys that may be part of the answer, and counts all of the range.
// Stops when the meter is exceeded. Each key costs it a byte, so that a replica that does not
// answer gives up a long count.
absl::StatusOr<Verdict> Collect(Fiber& fiber, const machine::StoreView& view, const Head& head,
                                const RangeRequest& request, KeyCounts* counts,
                                ResponseMeter* meter, int64_t& count,
                                absl::FunctionRef<void(std::string_view, const Record&)> collect) {
  const int64_t collect_max = request.count_only() ? 0 : CollectMax(request, counts != nullptr);
  const bool has_filters = HasFilters(request);
  int64_t only_counted = 0;
  int64_t collected = 0;
  count = 0;
  ASSIGN_OR_RETURN(const Verdict verdict,
                   Visit(fiber, view, head, request, collect_max,
                         [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
                           if (!MayGrow(fiber, meter, 1)) return false;
                           ++count;
                           if (collected >= collect_max) {
                             return counts == nullptr || ++only_counted < kWalkMax();
                           }
                           if (has_filters && !PassesFilters(request, record)) return true;
                           ++collected;
                           collect(key, Needed(request, record));
                           return true;
                         }));
  if (verdict != nullptr) return verdict;
  if (only_counted == kWalkMax()) {
    const int64_t revision = request.revision() > 0 ? request.revision() : head.revision;
    const KeyRange range(request.key(), request.range_end());
    ASSIGN_OR_RETURN(count, counts->Count(fiber, view, head, range, revision));
  }
  return nullptr;
}

}  // namespace

bool NeedsSorting(const RangeRequest& request) {
  return request.sort_target() != RangeRequest::KEY ||
         request.sort_order() == RangeRequest::DESCEND;
}

absl::StatusOr<int64_t> VisitMatches(Fiber& fiber, const machine::StoreView& view, const Head& head,
                                     const RangeRequest& request, int64_t values_max,
                                     VersionVisitor visitor) {
  int64_t keys = 0;
  const auto visit = [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
    ++keys;
    if (!PassesFilters(request, record)) return true;
    return visitor(key, record);
  };
  ASSIGN_OR_RETURN(const Verdict verdict, Visit(fiber, view, head, request, values_max, visit));
  CHECK(verdict == nullptr) << verdict->text;
  return keys;
}

void FillKeyValue(std::string_view key, const Record& record, KeyValue& out) {
  out.set_key(key.data(), key.size());
  out.set_create_revision(record.create);
  out.set_mod_revision(record.mod.main);
  out.set_version(record.version);
  out.set_value(record.value.data(), record.value.size());
  out.set_lease(record.lease);
}

absl::StatusOr<Verdict> ExecuteRange(Fiber& fiber, const machine::StoreView& view, const Head& head,
                                     const RangeRequest& request, RangeResponse& response,
                                     KeyCounts* counts, ResponseMeter* meter) {
  int64_t count = 0;
  const auto collect = [&](std::string_view key, const Record& record) {
    if (!MayGrow(fiber, meter, ObjectBytes(key, record.value))) return;
    FillKeyValue(key, record, *response.add_kvs());
    DropOutranked(fiber, request, response, meter);
  };
  ASSIGN_OR_RETURN(const Verdict verdict,
                   Collect(fiber, view, head, request, counts, meter, count, collect));
  if (verdict != nullptr || IsExceeded(meter)) return verdict;
  Sort(fiber, request, response);
  Truncate(request, response);
  response.mutable_header()->set_revision(head.revision);
  response.set_count(count);
  return nullptr;
}

absl::Status MeasureRange(Fiber& fiber, const machine::StoreView& view, const Head& head,
                          const RangeRequest& request, ResponseMeter& meter) {
  // With a limit the size depends on which keys are chosen.
  if (request.limit() > 0 || request.count_only()) return absl::OkStatus();
  int64_t count = 0;
  const auto add = [&](std::string_view key, const Record& record) {
    meter.Add(fiber, ObjectBytes(key, record.value));
  };
  return Collect(fiber, view, head, request, nullptr, &meter, count, add).status();
}

absl::StatusOr<std::string> AnswerRange(Fiber& fiber, const machine::StoreView& view,
                                        const Head& head, const RangeRequest& request,
                                        KeyCounts& counts, size_t& usual_bytes,
                                        ResponseMeter* meter) {
  if (NeedsSorting(request)) {
    RangeResponse response;
    ASSIGN_OR_RETURN(const Verdict verdict,
                     ExecuteRange(fiber, view, head, request, response, &counts, meter));
    if (IsExceeded(meter)) return EncodeRefusal(meter->refusal());
    return verdict == nullptr ? EncodeAndFree(fiber, response, usual_bytes)
                              : EncodeRefusal(*verdict);
  }
  int64_t count = 0;
  RangeWriter writer(fiber, head.revision, usual_bytes);
  bool has_more = false;
  const auto collect = [&](std::string_view key, const Record& record) {
    has_more = request.limit() > 0 && writer.keys() == static_cast<uint64_t>(request.limit());
    if (!has_more) WriteKey(fiber, key, record, writer, meter);
  };
  ASSIGN_OR_RETURN(const Verdict verdict,
                   Collect(fiber, view, head, request, &counts, meter, count, collect));
  if (IsExceeded(meter)) return EncodeRefusal(meter->refusal());
  if (verdict != nullptr) return EncodeRefusal(*verdict);
  return std::move(writer).Finish(has_more, count);
}

absl::StatusOr<std::string> AnswerRangePart(Fiber& fiber, const machine::StoreView& view,
                                            const Head& head, const RangeRequest& request,
                                            size_t& usual_bytes, ResponseMeter* meter) {
  CHECK_GT(request.limit(), 0);
  const auto limit = static_cast<size_t>(request.limit());
  RangeWriter writer(fiber, head.revision, usual_bytes);
  bool has_more = false;
  ASSIGN_OR_RETURN(const Verdict verdict,
                   Visit(fiber, view, head, request, request.limit(),
                         [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
                           has_more = writer.keys() == limit ||
                                      !WriteKey(fiber, key, Needed(request, record), writer, meter);
                           return !has_more;
                         }));
  if (verdict != nullptr) return EncodeRefusal(*verdict);
  // A part that fills the meter ends early, and the next one goes on from there.
  if (IsExceeded(meter) && writer.keys() == 0) return EncodeRefusal(meter->refusal());
  const auto count = static_cast<int64_t>(writer.keys());
  return std::move(writer).Finish(has_more, count);
}

}  // namespace lockstep::kv
