// Leases: which leases there are, and in which order they end.
//
// Lease time is a replicated number of milliseconds that ticks alone advance. The leader proposes
// them: `to` is what its clock shows (lease_clock.h). A grant or renewal does not know what time it
// is; it counts from the next tick, which says in `until` what lease time will be when the tick is
// applied. So no lease ends early, and a renewal that is applied before the tick that would end its
// lease saves it. One row is written for a renewal, none if there was one since the last tick.
#ifndef LOCKSTEP_KV_STATE_LEASE_LEASES_H_
#define LOCKSTEP_KV_STATE_LEASE_LEASES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/lease/lease_grace.h"
#include "kv/state/mvcc/head.h"

namespace lockstep::kv {

// In seconds; etcd's.
inline constexpr int64_t kLeaseTtlMax = 9'000'000'000;

// Invariants:
//   1. What is here is what the rows in lease_rows.h say.
//   2. A lease is either in fresh_ (granted or renewed since the last tick; it has no end yet) or
//   in
//      ends_. Of the latter, untils_ has the tick that they count from.
// Part of the machine's memory, whose head it borrows: about 100 bytes for each lease. Changes go
// to the store at the same time. Only Load and Resume suspend.
class Leases final {
 public:
  explicit Leases(Head& head) : head_(head) {}

  // REQUIRES: the head is loaded.
  absl::Status Load(Fiber& fiber, const machine::StoreView& view);

  // The lease time of the last tick.
  int64_t time() const { return head_.lease_time; }
  size_t size() const { return leases_.size(); }
  bool Has(int64_t id) const { return leases_.contains(id); }
  // For how many seconds it was granted; 0 if there is no such lease.
  int64_t Ttl(int64_t id) const;
  // The lease time at which it ends; nothing if it is fresh, or not there.
  std::optional<int64_t> End(int64_t id) const;
  // The same without any grace period.
  std::optional<int64_t> OriginalEnd(int64_t id) const;
  bool has_fresh() const { return !fresh_.empty(); }
  // The end of the lease that ends first, of those that are not fresh.
  std::optional<int64_t> FirstEnd() const;
  // The lease that ended first by now, if one did.
  std::optional<int64_t> FirstEnded() const;
  // All of them; who ends first comes first.
  std::vector<int64_t> InOrder() const;

  // REQUIRES: there is no such lease, and 0 < ttl <= kLeaseTtlMax.
  void Grant(int64_t id, int64_t ttl, machine::StoreTransaction& store);
  // Answers as Ttl.
  int64_t Renew(int64_t id, machine::StoreTransaction& store);
  // REQUIRES: Has(id). Its keys are the caller's.
  void Remove(int64_t id, machine::StoreTransaction& store);
  // A tick. REQUIRES: time() < to <= until.
  void Advance(int64_t to, int64_t until, machine::StoreTransaction& store);
  // Starts a grace period for all leases. REQUIRES: directly after Advance.
  void Resume(Fiber& fiber, int64_t margin, machine::StoreTransaction& store);

 private:
  struct Lease final {
    int64_t ttl = 0;
    int64_t since = 0;  // time() when it was granted or renewed last
  };
  struct Until final {
    int64_t time = 0;
    int64_t leases = 0;  // that count from it
  };
  // By when they end, or in which order they will, and id.
  using Order = absl::btree_set<std::pair<int64_t, int64_t>>;

  int64_t EndOf(const Lease& lease) const;
  void SetTime(int64_t time, machine::StoreTransaction& store);
  // Takes the lease out of ends_ or fresh_.
  void Unlink(int64_t id, const Lease& lease, machine::StoreTransaction& store);

  Head& head_;
  LeaseGrace grace_;
  absl::btree_map<int64_t, Lease> leases_;
  absl::btree_map<int64_t, Until> untils_;  // by `since`
  Order ends_;
  Order fresh_;  // by time to live
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_LEASE_LEASES_H_
