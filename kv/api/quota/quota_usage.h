// QuotaUsage: how many bytes the stored versions take, counted as in kv/state/mvcc/stored_bytes.h.
//
// The first count reads all versions. Later ones read only the new versions, and so do not see what
// compactions have removed. Everything is read again when that matters, or when it is cheap.
#ifndef LOCKSTEP_KV_API_QUOTA_QUOTA_USAGE_H_
#define LOCKSTEP_KV_API_QUOTA_QUOTA_USAGE_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "kv/api/caller.h"
#include "kv/state/mvcc/stored_bytes.h"

namespace lockstep::kv {

// Counts on a fiber of its own, and only when asked. Borrows the caller.
class QuotaUsage final {
 public:
  explicit QuotaUsage(Caller& caller) : caller_(caller), worker_(caller.environment().scheduler) {}

  // Suspends until a count that starts after this call has ended. False at the deadline; the count
  // goes on. A result of `full_bytes` or more includes no version that was removed before the call.
  bool Count(Fiber& fiber, int64_t full_bytes, MonoTime deadline);

  // The result of the last count that succeeded.
  std::optional<int64_t> bytes() const { return bytes_; }
  // Whether a compaction had versions left to remove when that count began.
  bool was_shrinking() const { return was_shrinking_; }
  bool is_counting() const { return ended_ < started_; }

 private:
  struct Sum final {
    int64_t version_bytes = 0;
    Revision swept;         // when the first version was read
    int64_t compacted = 0;  // when the last Extend began
    StoredBytesPage last;

    int64_t bytes() const { return version_bytes + last.other_bytes; }
  };

  void Run(Fiber& fiber);
  absl::Status CountOnce(Fiber& fiber, int64_t full_bytes);
  // Adds the versions up to the revision that is the newest at the call.
  absl::Status Extend(Fiber& fiber, Sum& sum);

  Caller& caller_;
  Sum sum_;
  std::optional<int64_t> bytes_;
  bool was_shrinking_ = false;
  MonoTime recount_at_;
  std::optional<int64_t> wanted_;  // the least `full_bytes` of those who wait for the next count
  uint64_t started_ = 0;
  uint64_t ended_ = 0;
  fiber::WaitQueue asked_;
  fiber::WaitQueue counted_;
  fiber::Scope worker_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_QUOTA_QUOTA_USAGE_H_
