// LeaseRenewals: the renewals of all keep-alive streams of a node, many in one command.
#ifndef LOCKSTEP_KV_API_LEASE_LEASE_RENEWALS_H_
#define LOCKSTEP_KV_API_LEASE_LEASE_RENEWALS_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_types.h"
#include "framework/fiber/scheduler.h"
#include "kv/api/auth/identities.h"
#include "kv/api/caller.h"

namespace etcdserverpb {
class LeaseKeepAliveResponse;
}

namespace lockstep::kv {

// One command is under way; the next takes all that comes meanwhile. Who waits shares one answer,
// so that a renewal costs little beside its row. Borrows the caller; used on its shard only.
class LeaseRenewals final {
 public:
  class Batch;
  // The client of a stream. A user who was recognized when it began outlives the token's expiry.
  struct Asker final {
    std::string user{};
    uint64_t revision = 0;
    // Without a user: authentication may be enabled later.
    std::string token{};
    std::string client_name{};

    std::strong_ordering operator<=>(const Asker&) const = default;
  };
  // One renewal that was asked for.
  struct Ticket final {
    std::shared_ptr<Batch> batch;
    int place = 0;
    int64_t lease = 0;
    MonoTime asked_at{};
  };

  // `agree`: see LeaseService::Agree. `timeout`: of a command.
  LeaseRenewals(Caller& caller, std::function<edge::GrpcStatus(Fiber&, MonoTime)> agree,
                Duration timeout);
  LeaseRenewals(const LeaseRenewals&) = delete;
  LeaseRenewals& operator=(const LeaseRenewals&) = delete;

  Asker Recognize(Fiber& fiber, const Credentials& credentials);
  // Does not wait.
  Ticket Add(const Asker& asker, int64_t lease);
  // Suspends until it is known what came of it. OK: `response` says it, with a complete header; a
  // lease that does not exist has no time to live. Refused: whoever asked may not write all keys of
  // the lease, or is no user.
  // If the renewal is slow to commit, a leader may answer first (decision 130).
  edge::GrpcStatus Await(Fiber& fiber, const Asker& asker, Ticket ticket,
                         etcdserverpb::LeaseKeepAliveResponse& response);
  // A grant has succeeded, which proves that there was a quorum after `proposed_at`.
  void OnGranted(MonoTime proposed_at) { granted_at_ = proposed_at; }

 private:
  // True: the lease will last for the TTL in `response`, even if its renewal never commits.
  bool TryPromise(Fiber& fiber, const Asker& asker, int64_t lease,
                  etcdserverpb::LeaseKeepAliveResponse& response);
  // Until there is nothing more to renew.
  void Run(Fiber& fiber);
  void Renew(Fiber& fiber, Batch& batch);
  // Finds out who may not.
  void Judge(Fiber& fiber, Batch& batch, MonoTime deadline);

  Caller& caller_;
  std::function<edge::GrpcStatus(Fiber&, MonoTime)> agree_;
  Duration timeout_;
  std::deque<std::shared_ptr<Batch>> waiting_;  // the last may have room
  std::optional<MonoTime> granted_at_;
  bool is_running_ = false;
  fiber::Scope scope_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_LEASE_LEASE_RENEWALS_H_
