// ClientLimit: bounds how much of a resource each client (Fiber::client) uses at a time.
//
// A client's excess waits in a queue of its own. The resource's shared queue therefore stays short,
// and busy clients get equal shares of it. The node's own fibers never wait.
#ifndef LOCKSTEP_FRAMEWORK_FIBER_CLIENT_LIMIT_H_
#define LOCKSTEP_FRAMEWORK_FIBER_CLIENT_LIMIT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"

namespace lockstep::fiber {

// Belongs to one scheduler, and outlives its claims.
class ClientLimit final {
  struct Account final {
    size_t used = 0;
    size_t queued = 0;
    ListLink waiting;
  };
  using Accounts = std::map<uint64_t, Account>;

 public:
  // A place in the client's queue, and once granted a part of its limit, until it is destroyed.
  // A client's claims are granted in order. One that exceeds the limit is granted alone.
  class Claim final : private ListLink {
   public:
    // REQUIRES: cost > 0. Does not suspend.
    Claim(ClientLimit& limit, const Fiber& fiber, size_t cost = 1);
    ~Claim();

    bool is_granted() const { return granted_.is_set(); }
    // Suspends until it is granted. False at the deadline.
    bool Await(Fiber& fiber, MonoTime deadline = kNoDeadline) {
      return granted_.Wait(fiber, deadline);
    }
    // Since when the first claim in this client's queue has waited. kNoDeadline: none waits.
    MonoTime queued_since() const;
    // The cost of this client's other claims that wait. REQUIRES: this one waits.
    size_t queued_beside() const { return account_->second.queued - cost_; }

   private:
    friend class ClientLimit;

    ClientLimit& limit_;
    const Accounts::iterator account_;  // the end for the node itself
    const size_t cost_;
    const MonoTime since_;
    Event granted_;
  };

  explicit ClientLimit(size_t per_client) : per_client_(per_client) {}

  // The scheduler's limits for long computations on its thread, and for long work in the Offload.
  static ClientLimit& Turns(Scheduler& scheduler) { return *scheduler.turns_; }
  static ClientLimit& Offloads(Scheduler& scheduler) { return *scheduler.offloads_; }

  size_t per_client() const { return per_client_; }
  // Applies to a client when its next claim begins or ends.
  void set_per_client(size_t cost) { per_client_ = cost; }
  // The costs of all clients' granted claims, and of the others.
  size_t used() const { return used_; }
  size_t waiting() const { return waiting_; }

 private:
  void Grant(Account& account);

  size_t per_client_;
  size_t used_ = 0;
  size_t waiting_ = 0;
  Accounts accounts_;  // of clients that have claims
};

// The value of Fiber::client for the connection from this address and port.
inline uint64_t ClientAt(std::string_view peer) { return std::hash<std::string_view>()(peer) | 1; }

// Fiber::Yield for a long computation. Many of one client take as much time as one of another.
void YieldTurn(Fiber& fiber);

}  // namespace lockstep::fiber

#endif  // LOCKSTEP_FRAMEWORK_FIBER_CLIENT_LIMIT_H_
