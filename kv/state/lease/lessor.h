// Lessor: the leases' part of the machine: what their commands do, what can be asked about them,
// and what a leader has to do so that they end.
#ifndef LOCKSTEP_KV_STATE_LEASE_LESSOR_H_
#define LOCKSTEP_KV_STATE_LEASE_LESSOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/fiber/sync.h"
#include "framework/machine/ordered_store.h"
#include "framework/machine/state_machine.h"
#include "kv/state/command.h"
#include "kv/state/kv_counts.h"
#include "kv/state/lease/lease_clock.h"
#include "kv/state/lease/leases.h"
#include "kv/state/lease/tick_pace.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/recent_keys.h"
#include "kv/state/response_meter.h"

namespace lockstep::kv {

// When leases end, one entry deletes at most so many keys, and one lease's more: some milliseconds
// of work. A lease without keys counts as one.
inline constexpr int64_t kEndedKeysMax = 500;

// Borrows the machine's head, recent keys and counts. Part of its memory.
class Lessor final {
 public:
  Lessor(Head& head, RecentKeys& recent, KvCounts& counts, Duration election_timeout)
      : head_(head), recent_(recent), counts_(counts), election_timeout_(election_timeout) {}
  Lessor(const Lessor&) = delete;
  Lessor& operator=(const Lessor&) = delete;

  const Leases& leases() const { return leases_; }
  // For a standby of etcd, which has no ticks. Call Load before the first.
  Leases& leases() { return leases_; }

  absl::Status Load(Fiber& fiber, const machine::StoreView& view);
  // kLeaseGrant, kLeaseRevoke, kLeaseRenew and kLeaseTick. May suspend.
  absl::StatusOr<std::string> Apply(Fiber& fiber, CommandKind kind, std::string_view body,
                                    machine::StoreTransaction& store,
                                    const machine::ApplyContext& context);
  // Lease time does not pass while leases can be neither renewed nor revoked: called for every tick
  // that is refused.
  void HoldTime(MonoTime now) {
    clock_.Set(leases_.time(), now);
    had_outage_ = true;
  }
  // This replica begins to lead.
  void OnElected(uint64_t term) {
    led_term_ = term;
    had_outage_ = true;
  }
  // kLeaseTimeToLive and kLeases. May suspend.
  absl::StatusOr<std::string> Query(Fiber& fiber, CommandKind kind, std::string_view body,
                                    const machine::StoreView& view, ResponseMeter* meter = nullptr);
  // kLeaseRenew as a query: promises that a lease lasts for its TTL from now, even if no renewal
  // commits (decision 130). `body` is a byte and a LeaseKeepAliveRequest. The byte is 1 if this
  // replica has applied a grant that was proposed within half of LeaseGrace::kMarginMin.
  // Answers a LeaseKeepAliveResponse, whose TTL is 0 if nothing is promised.
  absl::StatusOr<std::string> Promise(Fiber& fiber, std::string_view body,
                                      const machine::StoreView& view);

  // Proposes ticks for as long as this replica leads: soon after a grant or renewal, when a lease
  // ends, and now and then, so that a replica that starts anew knows about what time it is. None
  // while there are no leases.
  void RunTicks(Fiber& fiber, machine::Proposer& proposer);

 private:
  absl::StatusOr<std::string> Grant(std::string_view body, machine::StoreTransaction& store,
                                    MonoTime now);
  absl::StatusOr<std::string> Revoke(Fiber& fiber, std::string_view body,
                                     machine::StoreTransaction& store);
  absl::StatusOr<std::string> Renew(std::string_view body, machine::StoreTransaction& store,
                                    MonoTime now);
  absl::StatusOr<std::string> Tick(Fiber& fiber, std::string_view body,
                                   machine::StoreTransaction& store);
  absl::StatusOr<std::string> QueryTimeToLive(Fiber& fiber, std::string_view body,
                                              const machine::StoreView& view,
                                              ResponseMeter* meter) const;
  absl::StatusOr<std::string> QueryLeases(Fiber& fiber, const machine::StoreView& view) const;

  // Removes the lease and deletes its keys, in one revision. Answers how many these were.
  absl::StatusOr<int64_t> End(Fiber& fiber, int64_t id, machine::StoreTransaction& store);
  // A lease was granted or renewed.
  void NoteFresh(bool had_fresh, MonoTime now);
  int64_t SecondsLeft(int64_t id, MonoTime now) const;
  bool CanPromise(int64_t id, bool has_recent_grant, MonoTime now) const;
  // Whether a tick without a grace period would now expire a lease before its promised time.
  bool WouldBreakPromise(MonoTime now) const;
  // Proposes the tick that was due at `due`. False if it was refused. Suspends.
  bool ProposeTick(Fiber& fiber, machine::Proposer& proposer, MonoTime due, TickPace& pace);
  // When the leader has to propose the next tick. REQUIRES: there are leases.
  MonoTime NextTick() const;
  // When the clock shows more than that.
  MonoTime Later(int64_t time) const { return clock_.When(time + 1); }

  Head& head_;
  RecentKeys& recent_;
  KvCounts& counts_;
  const Duration election_timeout_;
  Leases leases_{head_};
  LeaseClock clock_;
  uint64_t led_term_ = 0;
  bool had_outage_ = false;   // this replica's next tick starts a grace period
  bool has_grace_ = false;    // the members are known to have agreed on kLeaseGraceVersion
  int64_t until_ = 0;         // of the last tick
  int64_t fresh_since_ = 0;   // by clock_, while there are fresh leases
  fiber::WaitQueue changed_;  // NextTick may be earlier than it was

  // This replica's latest attempts to advance lease time from one value.
  struct TickAttempts final {
    int64_t from = -1;
    int64_t to = 0;    // the highest
    MonoTime began{};  // the first
  };
  TickAttempts attempts_;
  std::optional<MonoTime> confirmed_at_;  // when it proposed its last tick that took effect
  uint64_t applied_term_ = 0;             // of the last lease command
  int64_t applied_time_ms_ = 0;           // likewise, for the revisions that it makes
  absl::btree_map<int64_t, MonoTime> promised_until_;  // by lease, until it is renewed or ends
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_LEASE_LESSOR_H_
