// LeaseCopy: leases of one cluster, under the same ids in another.
#ifndef LOCKSTEP_KV_MIGRATION_LEASE_COPY_H_
#define LOCKSTEP_KV_MIGRATION_LEASE_COPY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "kv/migration/lease_expiry.h"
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
  // Grants the source's other leases, such as those of idle sessions. REQUIRES: as for Renew.
  absl::Status EnsureAll(Fiber& fiber);

  // Whether it is time to call Renew: every few seconds, whatever else goes on.
  bool IsDue(MonoTime now) const;
  // Renews what the source still has and repeats its revocations once the keys are gone. REQUIRES:
  // no write that needs a lease of Ensure is still to be sent. A lease that nobody renews in the
  // source is left to run down too, except in the last call.
  absl::Status Renew(Fiber& fiber, bool is_last = false);
  // Grows whenever Renew gets no answer, or finds that a lease has ended in the target.
  uint64_t failed_renewals() const { return failed_renewals_; }

  // FAILED_PRECONDITION if an id was reused, so that the target has a shorter TTL than the source.
  absl::Status CheckTtls(Fiber& fiber);

  LeaseExpiry& expiry() { return expiry_; }
  // Whether the lease has ended in the target since that revision, even if it was granted again.
  // False if a client has revoked it only there.
  absl::StatusOr<bool> HasExpiredSince(Fiber& fiber, int64_t id, int64_t revision);

  // Whether a write was refused because its lease had ended in the target. Forget, and everything
  // is granted again.
  static bool IsLost(const absl::Status& status);
  void Forget() { granted_.clear(); }

 private:
  struct Granted final {
    Duration ttl{0};
    MonoTime renewed;  // at the earliest
    // Set while the lease outlasts the source's: when to look at that again.
    std::optional<MonoTime> idle_until{};

    void NoteSourceTtl(int64_t seconds, MonoTime now);
  };

  struct InTarget final {
    int64_t grant_revision = 0;
    MonoTime kept_until;  // it cannot expire earlier
    bool was_revoked = false;

    // The target's clock may run faster.
    void NoteKept(MonoTime asked, Duration ttl) { kept_until = asked + (ttl - ttl / 8); }
    void NoteEnded(MonoTime now) { was_revoked |= now < kept_until; }
  };

  // Those that have lived a third of their time.
  std::vector<int64_t> Stale(MonoTime now) const;
  void DropIdle(Fiber& fiber, std::vector<int64_t>& ids);
  // False: it still has keys in the target.
  absl::StatusOr<bool> RevokeIfUnused(Fiber& fiber, int64_t id);

  SteadyClient& source_;
  SteadyClient& target_;
  const std::function<void(std::string)> say_;
  std::map<int64_t, Granted> granted_;     // by id
  MonoTime looked_;                        // when Renew was called last
  std::map<int64_t, InTarget> in_target_;  // by id; outlives Forget
  LeaseExpiry expiry_{source_, target_};
  uint64_t failed_renewals_ = 0;
  bool is_unsupported_ = false;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_LEASE_COPY_H_
