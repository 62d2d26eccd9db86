// Quota: a limit on the bytes of a service's rows, or of each owner's, as this member sees them.
//
// It counts rows and not files, so a deletion makes room at once. Counting reads all those rows. It
// runs in the background while clients write, for at most a tenth of the time. The rows can exceed
// the limit by what members admit between two counts. For writes whose size is known, each member
// keeps that within a margin.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_QUOTA_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_QUOTA_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/base/early_warning.h"
#include "framework/fiber/sync.h"
#include "framework/machine/ordered_store.h"
#include "lockstep/health.h"

namespace lockstep::access {

// What a write would do to the rows.
enum class Growth {
  kNone,     // always admitted
  kCleanup,  // adds some data on the way to freeing more; admitted up to twice the limit
  kData,     // admitted below the limit
};

struct WriteEffect final {
  // NOLINTNEXTLINE(google-explicit-constructor): most callers know only the kind.
  WriteEffect(Growth kind, int64_t bytes = 0) : growth(kind), added_bytes(bytes) {}

  Growth growth;
  int64_t added_bytes;  // minus those that it replaces or deletes; 0 if that is unknown
  // The caller holds this until the write has ended. A count that begins earlier may miss it.
  std::weak_ptr<void> in_flight = {};
};

// Of the keys with the prefix, and their values. Suspends.
absl::StatusOr<int64_t> CountRowBytes(Fiber& fiber, const machine::StoreView& view,
                                      machine::Column column, std::string_view prefix);

class Quota final {
 public:
  using Count = std::function<absl::StatusOr<int64_t>(Fiber&, const std::string& owner)>;

  Quota(fiber::Scheduler& scheduler, int64_t bytes_max, Count count)
      : bytes_max_(bytes_max), count_(std::move(count)), worker_(scheduler) {}

  bool is_on() const { return bytes_max_ > 0; }
  int64_t bytes_max() const { return bytes_max_; }
  // How far a write may take an owner beyond the limit.
  int64_t margin() const;
  // Whether a write of about `bytes` may be proposed. Unless there is clearly room, it calls
  // `examine`, which must first catch up with the leader, and whose error it returns. Suspends.
  absl::StatusOr<bool> Admit(Fiber& fiber, const std::string& owner, size_t bytes,
                             absl::FunctionRef<absl::StatusOr<WriteEffect>()> examine);
  // Reports the owner "" if it uses more than 90 %, or will soon use all. Waits briefly for a new
  // count. Suspends.
  void Examine(Fiber& fiber, std::vector<Condition>& conditions);
  // For a Count of a whole store. Its files hold garbage but are compressed, so the limit is
  // reached when both they and the rows reach it. Until the files do, the rows are not read.
  absl::StatusOr<int64_t> CountStore(const absl::StatusOr<uint64_t>& file_bytes,
                                     absl::FunctionRef<absl::StatusOr<int64_t>()> count_rows) const;

 private:
  struct Account final {
    int64_t used = 0;                    // at the last count
    int64_t allowance = 0;               // admitted without waiting for the next
    int64_t added = 0;                   // by examined writes that the last count may lack
    std::vector<WriteEffect> in_flight;  // those of them that were not seen to end
    MonoTime fresh_until;
    uint64_t requested = 0;  // counts, as the next two
    uint64_t started = 0;
    uint64_t ended = 0;
  };

  // Returns the number of a count that has yet to start.
  uint64_t RequestCount(const std::string& owner, Account& account);
  void Run(Fiber& fiber);

  const int64_t bytes_max_;
  const Count count_;
  std::map<std::string, Account> accounts_;
  std::deque<std::string> queue_;  // of owners to count
  base::Trend trend_;              // of the owner ""
  fiber::WaitQueue queued_;
  fiber::WaitQueue counted_;
  fiber::Scope worker_;
};

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_QUOTA_H_
