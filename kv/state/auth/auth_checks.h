// What a request needs of its user's rights: etcd's rules.
//
// Whoever reads needs READ, whoever writes WRITE, each for the whole range that is named, in every
// branch of a transaction and at every depth. Besides, what answers with previous values reads, a
// comparison reads, and a put with a lease needs WRITE for all keys of that lease: whoever revokes
// it deletes them.
#ifndef LOCKSTEP_KV_STATE_AUTH_AUTH_CHECKS_H_
#define LOCKSTEP_KV_STATE_AUTH_AUTH_CHECKS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"
#include "kv/state/auth/auth_rights.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/verdict.h"

namespace etcdserverpb {
class DeleteRangeRequest;
class PutRequest;
class RangeRequest;
class TxnRequest;
}  // namespace etcdserverpb

namespace lockstep::kv {

Verdict CheckRights(const Rights& rights, const etcdserverpb::RangeRequest& request);
Verdict CheckRights(const Rights& rights, const etcdserverpb::DeleteRangeRequest& request);
// These leave the leases to MayWriteLease.
Verdict CheckRights(const Rights& rights, const etcdserverpb::PutRequest& request);
Verdict CheckRights(const Rights& rights, const etcdserverpb::TxnRequest& request);

// Of the leases that the request's puts name.
std::vector<int64_t> LeasesOf(const etcdserverpb::PutRequest& request);
std::vector<int64_t> LeasesOf(const etcdserverpb::TxnRequest& request);

// For all keys of a lease: to revoke it, to keep it alive or to put with it (WRITE), to be told its
// keys (READ). Nobody is refused a lease without keys, or one that does not exist. These look at
// one key for each range that the user has, however many keys there are. They suspend.
absl::StatusOr<Verdict> MayWriteLease(Fiber& fiber, const Rights& rights, AttachedKeys& keys,
                                      int64_t lease);
absl::StatusOr<Verdict> MayReadLease(Fiber& fiber, const Rights& rights, AttachedKeys& keys,
                                     int64_t lease);
// The same for all leases: to be told which there are.
absl::StatusOr<Verdict> MayReadLeases(Fiber& fiber, const Rights& rights, AttachedKeys& keys);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_AUTH_AUTH_CHECKS_H_
