// PlannedRange: the keys of a range's response, first measured and then read in batches.
#ifndef LOCKSTEP_KV_STATE_MVCC_PLANNED_RANGE_H_
#define LOCKSTEP_KV_STATE_MVCC_PLANNED_RANGE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "kv/state/mvcc/range.h"

namespace lockstep::kv {

// What a planned response is read from. All of it is borrowed.
struct PlanSource final {
  const machine::StoreView& view;
  const Head& head;
  KeyCounts& counts;
  ResponseMeter& meter;  // pays for the keys of sorted ranges, which stay in memory
};

// Takes the next bytes of a response. May suspend for long.
using ResponseSink = absl::FunctionRef<absl::Status(std::string_view bytes)>;

// Borrows the source and the request.
class PlannedRange final {
 public:
  // REQUIRES: CheckRange found nothing, and the revision can be read.
  PlannedRange(const PlanSource& source, const etcdserverpb::RangeRequest& request)
      : source_(source), request_(request) {}

  // The plan is incomplete if the meter is exceeded afterwards.
  absl::Status Measure(Fiber& fiber);
  // Of all fields of the RangeResponse after its header.
  size_t bytes() const { return bytes_; }
  // Writes those fields. No iterator is open while the sink runs, because it would pin memtables.
  absl::Status Write(Fiber& fiber, ResponseSink sink) const;

 private:
  absl::Status MeasureInKeyOrder(Fiber& fiber);
  absl::Status MeasureSorted(Fiber& fiber);
  absl::Status VisitSorted(Fiber& fiber, const std::string& key, bool needs_value,
                           VersionVisitor visitor) const;
  void SetTail(bool has_more, int64_t count);
  size_t KeyFieldBytes(std::string_view key, const Record& record) const;
  void AppendKeyField(std::string_view key, Record record, std::string& out) const;

  const PlanSource& source_;
  const etcdserverpb::RangeRequest& request_;
  std::vector<int64_t> batch_keys_;       // of a range in key order
  std::vector<std::string> sorted_keys_;  // of any other
  std::string tail_;                      // the fields that are already encoded
  size_t bytes_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_PLANNED_RANGE_H_
