// HashKV: the checksum over all versions up to a revision that etcd's members, and tools, compare.
#ifndef LOCKSTEP_KV_STATE_MVCC_HASH_KV_H_
#define LOCKSTEP_KV_STATE_MVCC_HASH_KV_H_

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/verdict.h"

namespace etcdserverpb {
class HashKVRequest;
class HashKVResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// What a standby needs to compute the hash of a real etcd.
struct EtcdHashQuirks final {
  // Adds the row without a key that etcd has after a restore with --bump-revision. 0: none.
  int64_t bump_revision = 0;
  // Counts all that the last compaction has left, as etcd does if it believes that no key exists.
  bool keeps_compacted = false;
};

// The same value as etcd gives for the same commands: versions in the order of the changes, in the
// form of etcd's rows; of those up to the compacted revision only the ones that are current at the
// hashed revision, so that it does not matter what a sweep has removed. Reads the whole key space.
absl::StatusOr<Verdict> ExecuteHashKv(Fiber& fiber, const machine::StoreView& view,
                                      const Head& head, const etcdserverpb::HashKVRequest& request,
                                      etcdserverpb::HashKVResponse& response,
                                      EtcdHashQuirks quirks = {});

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_HASH_KV_H_
