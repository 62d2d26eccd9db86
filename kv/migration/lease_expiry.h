// LeaseExpiry: which leases an import must leave to the target.
//
// A lease expires in the source when its holder dies, but also when the holder has moved to the
// target. Only the target can tell, by letting the lease expire or not. Until then the lease is
// orphaned, and the import touches neither it nor its keys.
#ifndef LOCKSTEP_KV_MIGRATION_LEASE_EXPIRY_H_
#define LOCKSTEP_KV_MIGRATION_LEASE_EXPIRY_H_

#include <cstdint>
#include <map>

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "kv/migration/steady_client.h"

namespace etcdserverpb {
class LeaseTimeToLiveResponse;
}

namespace lockstep::kv {

absl::StatusOr<etcdserverpb::LeaseTimeToLiveResponse> ReadLease(Fiber& fiber, SteadyClient& cluster,
                                                                int64_t id, bool with_keys = false);

// Borrows the clients. What has a Fiber suspends.
class LeaseExpiry final {
 public:
  enum class State : uint8_t {
    kFollowsSource,  // the source has it or has revoked it, or it has ended in the target too
    kOrphaned,
    kMoved,  // orphaned, and a client keeps renewing it in the target
  };

  LeaseExpiry(SteadyClient& source, SteadyClient& target) : source_(source), target_(target) {}

  // The lease cannot expire in the source before `until`.
  void NoteAlive(int64_t id, MonoTime until) { leases_[id] = {.alive_until = until}; }
  // The source no longer has the lease. Returns whether that is too early for an expiry.
  bool NoteGone(int64_t id, MonoTime now);
  absl::StatusOr<State> Examine(Fiber& fiber, int64_t id);

 private:
  struct Lease final {
    MonoTime alive_until;
    bool is_gone = false;
    MonoTime next_read{};
    // In the target: the latest expiry without a renewal, and how often it has moved in this term.
    uint64_t term = 0;
    MonoTime expiry{};
    int extensions = 0;
  };

  // False: the lease is not orphaned.
  absl::StatusOr<bool> Refresh(Fiber& fiber, int64_t id, Lease& lease);

  SteadyClient& source_;
  SteadyClient& target_;
  std::map<int64_t, Lease> leases_;  // by id
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_LEASE_EXPIRY_H_
