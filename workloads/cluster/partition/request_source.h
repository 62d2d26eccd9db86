// RequestSource: random keys, ranges and writes that often meet each other and the edge cases.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_REQUEST_SOURCE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_REQUEST_SOURCE_H_

#include <iterator>
#include <string>
#include <vector>

#include "framework/base/random.h"
#include "kv/partitions/proto/ranges.pb.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::system {

// A value.
class RequestSource final {
 public:
  explicit RequestSource(uint64_t seed) : random_(seed) {}

  uint64_t Next() { return random_.Next(); }
  int Below(int64_t bound) { return static_cast<int>(random_.Below(static_cast<uint64_t>(bound))); }
  bool Chance(int percent) { return Below(100) < percent; }
  template <typename Items>
  auto Pick(const Items& items) {
    return *std::next(std::begin(items), Below(std::ssize(items)));
  }

  // These lie within `bounds`. REQUIRES: `bounds` contains "c".
  std::string Key(const ranges::Span& bounds);
  ranges::Span Range(const ranges::Span& bounds);
  ranges::v1::Write Write(const ranges::Span& bounds);

 private:
  base::SequentialRandom random_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_REQUEST_SOURCE_H_
