#include "kv/migration/lease_expiry.h"

#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

constexpr Duration kOrphanReadPause = Milliseconds(500);
// An election or a stall of the target extends a lease too, but not again and again in one term.
constexpr int kHolderExtensions = 3;

}  // namespace

absl::StatusOr<etcdserverpb::LeaseTimeToLiveResponse> ReadLease(Fiber& fiber, SteadyClient& cluster,
                                                                int64_t id, bool with_keys) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  request.set_keys(with_keys);
  etcdserverpb::LeaseTimeToLiveResponse lease;
  RETURN_IF_ERROR(cluster.Call(fiber, "/etcdserverpb.Lease/LeaseTimeToLive", request, lease));
  return lease;
}

bool LeaseExpiry::NoteGone(int64_t id, MonoTime now) {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return true;
  found->second.is_gone = true;
  if (now >= found->second.alive_until) return false;
  leases_.erase(found);
  return true;
}

absl::StatusOr<LeaseExpiry::State> LeaseExpiry::Examine(Fiber& fiber, int64_t id) {
  const auto found = leases_.find(id);
  if (found == leases_.end() || fiber.now() < found->second.alive_until)
    return State::kFollowsSource;
  if (fiber.now() >= found->second.next_read) {
    ASSIGN_OR_RETURN(const bool is_orphaned, Refresh(fiber, id, found->second));
    if (!is_orphaned) return State::kFollowsSource;
  }
  return found->second.extensions >= kHolderExtensions ? State::kMoved : State::kOrphaned;
}

absl::StatusOr<bool> LeaseExpiry::Refresh(Fiber& fiber, int64_t id, Lease& lease) {
  const MonoTime asked = fiber.now();
  if (!lease.is_gone) {
    ASSIGN_OR_RETURN(const auto at_source, ReadLease(fiber, source_, id));
    if (at_source.ttl() > 0) {
      NoteAlive(id, asked + Seconds(at_source.ttl()));
      return false;
    }
    lease.is_gone = at_source.grantedttl() <= 0;
  }
  ASSIGN_OR_RETURN(const auto at_target, ReadLease(fiber, target_, id));
  if (at_target.grantedttl() <= 0) {
    leases_.erase(id);
    return false;
  }
  lease.next_read = fiber.now() + kOrphanReadPause;
  // While the source has the lease, the import itself may renew it.
  const bool is_comparable = lease.is_gone && at_target.header().raft_term() == lease.term;
  if (!is_comparable || (at_target.ttl() > 0 && asked + Seconds(at_target.ttl()) > lease.expiry)) {
    lease.extensions = is_comparable ? lease.extensions + 1 : 0;
    lease.term = at_target.header().raft_term();
    // One second for the rounding, and one for a member's coarse lease clock.
    lease.expiry = fiber.now() + Seconds(at_target.ttl() + 2);
  }
  return true;
}

}  // namespace lockstep::kv
