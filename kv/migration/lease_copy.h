// LeaseCopy: leases of one cluster, under the same ids in another.
#ifndef LOCKSTEP_KV_MIGRATION_LEASE_COPY_H_
#define LOCKSTEP_KV_MIGRATION_LEASE_COPY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "kv/migration/steady_client.h"

namespace lockstep::kv {

// Keeps alive in the target what lives in the source, so that clients which go over find their
// leases. Borrows the clients. What has a Fiber suspends.
class LeaseCopy final {
 public:
  LeaseCopy(SteadyClient& source, SteadyClient& target, std::function<void(std::string)> say)
      : source_(source), target_(target), say_(std::move(say)) {}
  LeaseCopy(const LeaseCopy&) = delete;
  LeaseCopy& operator=(const LeaseCopy&) = delete;

  // What a key with that lease gets in the target, where it is granted if need be: the same, or 0
  // if it has ended meanwhile, or if the target knows no leases.
  absl::StatusOr<int64_t> Ensure(Fiber& fiber, int64_t id);

  // Whether it is time to call Renew: every few seconds, whatever else goes on.
  bool IsDue(MonoTime now) const;
  // Renews what the source still has and revokes the others once they have no keys. REQUIRES: no
  // write that needs a lease of Ensure is still to be sent.
  absl::Status Renew(Fiber& fiber);

  // Whether a write was refused because its lease had ended in the target. Forget, and everything
  // is granted again.
  static bool IsLost(const absl::Status& status);
  void Forget() { granted_.clear(); }

 private:
  struct Granted final {
    Duration ttl{0};
    MonoTime renewed;
  };

  // Those that have lived a third of their time.
  std::vector<int64_t> Stale(MonoTime now) const;
  // False: it still has keys in the target.
  absl::StatusOr<bool> RevokeIfUnused(Fiber& fiber, int64_t id);

  SteadyClient& source_;
  SteadyClient& target_;
  const std::function<void(std::string)> say_;
  std::map<int64_t, Granted> granted_;  // by id
  MonoTime looked_;                     // when Renew was called last
  bool is_unsupported_ = false;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_LEASE_COPY_H_
