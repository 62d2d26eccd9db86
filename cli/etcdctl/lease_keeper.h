// Leases that are kept alive.
#ifndef LOCKSTEP_CLI_ETCDCTL_LEASE_KEEPER_H_
#define LOCKSTEP_CLI_ETCDCTL_LEASE_KEEPER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "cli/client_command.h"
#include "client/stream.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "kv/proto/rpc.pb.h"  // lint: allow(heavy) requests and answers are its vocabulary

namespace lockstep::cli {

// Renews one lease at whatever endpoint answers. Used by one fiber; the client outlives it.
class Renewer final {
 public:
  Renewer(Client& client, int64_t lease)
      : stream_(client, "/etcdserverpb.Lease/LeaseKeepAlive"), lease_(lease) {}
  Renewer(const Renewer&) = delete;
  Renewer& operator=(const Renewer&) = delete;

  // Suspends until a server has answered; a TTL of 0 or less: the lease is gone. Nothing: nobody
  // did by the deadline; why() says what was tried last.
  std::optional<etcdserverpb::LeaseKeepAliveResponse> Renew(Fiber& fiber, MonoTime deadline);
  const std::string& why() const { return why_; }

 private:
  client::Stream stream_;
  const int64_t lease_;
  std::string why_;
};

// A lease that somebody lives by: renewed three times in each TTL, and believed to have ended as
// soon as the servers may have ended it. That is judged by the time at which the last renewal was
// sent, which is never later than the servers' own.
class KeptLease final {
 public:
  // UNAVAILABLE: no endpoint was reached. Suspends.
  static absl::StatusOr<std::unique_ptr<KeptLease>> Grant(Fiber& fiber, Client& client,
                                                          int64_t ttl_seconds);
  KeptLease(const KeptLease&) = delete;
  KeptLease& operator=(const KeptLease&) = delete;

  int64_t id() const { return id_; }
  Duration ttl() const { return ttl_; }
  // When it ends unless it is renewed before.
  MonoTime end() const { return end_; }
  // Set when it has ended: others may hold by now what was held by it.
  fiber::Event& lost() { return lost_; }
  // Ends it at the servers, with all keys that are attached to it. Suspends.
  void Revoke(Fiber& fiber);

 private:
  KeptLease(Client& client, int64_t id, Duration ttl, MonoTime end);
  void Run(Fiber& fiber);

  Client& client_;
  const int64_t id_;
  const Duration ttl_;
  MonoTime end_;
  fiber::Event lost_;
  fiber::Scope renewing_;  // last: it uses the rest
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_LEASE_KEEPER_H_
