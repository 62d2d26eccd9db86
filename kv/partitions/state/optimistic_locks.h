// OptimisticLocks: proof that ranges have not been written since a stamp, as rows and in memory.
//
// They let a gateway validate large read ranges outside the log. Such a lock blocks nobody: a write
// removes it. Losing one is always safe, because its transaction is then validated again.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_OPTIMISTIC_LOCKS_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_OPTIMISTIC_LOCKS_H_

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/partitions/state/rows.h"

namespace lockstep::ranges {

// Every write is compared with all locked ranges. Beyond so many, the oldest locks are evicted.
inline constexpr size_t kOptimisticRangesMax = 1000;

class OptimisticLocks final {
 public:
  // A row of the open column with the tag of an optimistic lock. DATA_LOSS: malformed.
  absl::Status LoadRow(std::string_view row);

  // Whether the transaction has held a lock on just these ranges since the stamp or longer.
  bool Holds(const std::string& id, std::span<const Span> ranges, Stamp since) const;
  // Keeps an equal lock as it is. REQUIRES: there is a range, and none has a write lock.
  void Take(machine::StoreTransaction& store, const std::string& id, std::span<const Span> ranges,
            Stamp now);
  void Release(machine::StoreTransaction& store, const std::string& id);
  void Break(machine::StoreTransaction& store, absl::FunctionRef<bool(const Span&)> is_written);
  // Removes the locks of transactions that began before the stamp.
  void Expire(machine::StoreTransaction& store, Stamp before);

 private:
  struct Held final {
    Stamp stamp = 0;
    std::vector<Span> ranges;
  };

  std::map<std::string, Held> held_;  // by id, so the oldest first
  size_t ranges_ = 0;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_OPTIMISTIC_LOCKS_H_
