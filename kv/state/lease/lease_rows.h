// Where leases are in the store: rows of kIndex. (The lease time is in the head.)
//
//   'l' 'g' 0:8      resumed_at:8 margin:8  the latest outage, if any (lease_grace.h)
//   'l' 'i' id:8     ttl:8 since:8          a lease: its TTL in seconds, and the lease time when
//                                           it was last granted or renewed
//   'l' 'k' id:8 key nothing                a key that has the lease
//   'l' 's' since:8  until:8                leases with this `since` count from `until` on; there
//                                           once a tick has come, while there are such leases
//
// Integers are big-endian; an id is any number but 0.
#ifndef LOCKSTEP_KV_STATE_LEASE_LEASE_ROWS_H_
#define LOCKSTEP_KV_STATE_LEASE_LEASE_ROWS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/lease/lease_grace.h"

namespace lockstep::kv {

struct LeaseRow final {
  int64_t ttl = 0;
  int64_t since = 0;
};

// ---- Leases.

void PutLeaseRow(int64_t id, const LeaseRow& row, machine::StoreTransaction& store);
void DeleteLeaseRow(int64_t id, machine::StoreTransaction& store);
absl::StatusOr<bool> HasLeaseRow(Fiber& fiber, const machine::StoreView& view, int64_t id);
void PutLeaseUntil(int64_t since, int64_t until, machine::StoreTransaction& store);
void DeleteLeaseUntil(int64_t since, machine::StoreTransaction& store);
void PutLeaseGrace(const LeaseGrace& grace, machine::StoreTransaction& store);
absl::StatusOr<LeaseGrace> ReadLeaseGrace(Fiber& fiber, const machine::StoreView& view);
// Both in the order of their first numbers, which for ids is that of their bits. They suspend.
absl::Status VisitLeaseRows(Fiber& fiber, const machine::StoreView& view,
                            absl::FunctionRef<void(int64_t id, const LeaseRow& row)> visit);
absl::Status VisitLeaseUntils(Fiber& fiber, const machine::StoreView& view,
                              absl::FunctionRef<void(int64_t since, int64_t until)> visit);

// ---- Which keys have a lease.

void AttachKey(int64_t id, std::string_view key, machine::StoreTransaction& store);
void DetachKey(int64_t id, std::string_view key, machine::StoreTransaction& store);
// At most `count_max` keys of the lease, in order, from `from` on. Suspends.
absl::StatusOr<std::vector<std::string>> KeysOfLease(Fiber& fiber, const machine::StoreView& view,
                                                     int64_t id, std::string_view from,
                                                     size_t count_max);
// Looks for one of them at a time. Borrows the view, which must not change meanwhile.
class AttachedKeys final {
 public:
  struct Place final {
    int64_t lease = 0;
    std::string key;
  };

  explicit AttachedKeys(const machine::StoreView& view) : view_(view) {}
  // The first one from that key of the lease on, in the order of the leases' bits, then of the
  // keys; of a later lease if this one has no more. Suspends.
  absl::StatusOr<std::optional<Place>> Find(Fiber& fiber, int64_t lease, std::string_view from);

 private:
  const machine::StoreView& view_;
  std::unique_ptr<machine::Iterator> rows_;  // made when it is needed
};
// All of them, as pairs of lease and key. For simulations. Suspends.
absl::StatusOr<std::vector<std::pair<int64_t, std::string>>> AllAttachedKeys(
    Fiber& fiber, const machine::StoreView& view);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_LEASE_LEASE_ROWS_H_
