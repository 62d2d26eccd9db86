// EtcdCopy: writes what etcd has into the keyspace, with etcd's revisions.
#ifndef LOCKSTEP_KV_STATE_STANDBY_ETCD_COPY_H_
#define LOCKSTEP_KV_STATE_STANDBY_ETCD_COPY_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/base/crc32c.h"
#include "kv/state/auth/auth_book.h"
#include "kv/state/lease/lessor.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/recent_keys.h"
#include "kv/state/mvcc/value_layout.h"
#include "kv/state/standby/standby_row.h"

namespace lockstep::kv {

// Borrows parts of the machine's memory, and keeps them equal to the store. A function that
// returns false for malformed input has changed nothing. Those with a fiber may suspend.
struct EtcdCopy final {
  // Removes a bounded number of the rows of keys and leases. Returns whether there may be more.
  absl::StatusOr<bool> Wipe(Fiber& fiber, machine::StoreTransaction& store) const;
  // While loading, revisions must rise. Afterwards they must follow the head without a gap.
  absl::StatusOr<bool> AddVersions(Fiber& fiber, const StandbyStep::Versions& step,
                                   StandbyState& state, machine::StoreTransaction& store) const;
  // Removes the other leases, unless they have keys: their deletions are still to come.
  absl::StatusOr<bool> SetLeases(Fiber& fiber, const StandbyLeases& all,
                                 machine::StoreTransaction& store) const;
  bool SetUsers(const StandbyStep::Users& step, machine::StoreTransaction& store) const;
  // The revision rises to at least `revision` too.
  void CompactAt(int64_t revision, machine::StoreTransaction& store) const;

  Head& head;
  RecentKeys& recent;
  const ValueLayout& layout;
  Lessor& lessor;
  AuthBook& auth;
};

// The digest of versions that kStandbyDigest answers, as 4 big-endian bytes.
void AddToDigest(const StandbyVersion& version, base::Crc32c& digest);
absl::StatusOr<std::string> QueryStandbyDigest(Fiber& fiber, const machine::StoreView& view,
                                               std::string_view body);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_STANDBY_ETCD_COPY_H_
