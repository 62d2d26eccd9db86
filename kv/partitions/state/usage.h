// The size and the load of a partition, and the keys that halve them.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_USAGE_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_USAGE_H_

#include <cstdint>
#include <deque>
#include <string>

#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"
#include "kv/partitions/proto/messages.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

// Counts the requests of one replica, and keeps some recent keys.
class RequestSampler final {
 public:
  void Note(const std::string& key);
  uint64_t count() const { return count_; }
  // Empty: no key in the range divides the load, because one key has it or the keys keep rising.
  std::string SplitKey(const Span& range) const;

 private:
  uint64_t count_ = 0;
  std::deque<std::string> keys_;  // the oldest first
};

// Measures a page of the range's versions. Suspends.
absl::Status MeasureRows(Fiber& fiber, const machine::StoreView& view, const Span& range,
                         const std::string& from, internal::Answer& answer);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_USAGE_H_
