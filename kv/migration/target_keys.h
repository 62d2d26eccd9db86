// TargetKeys: which keys of the target an import may change. A key that another client has written
// or deleted since the import began is foreign, and stays as that client left it.
#ifndef LOCKSTEP_KV_MIGRATION_TARGET_KEYS_H_
#define LOCKSTEP_KV_MIGRATION_TARGET_KEYS_H_

#include <array>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/migration/lease_copy.h"

namespace etcdserverpb {
class Compare;
}
namespace mvccpb {
class KeyValue;
}

namespace lockstep::kv {

// Holds 32 bytes for each key of the copy, however long it is. Borrows the leases.
class TargetKeys final {
 public:
  TargetKeys(LeaseCopy& leases, std::function<void(std::string)> say)
      : leases_(leases), say_(std::move(say)) {}

  // The import may replace what was written up to this revision of the target.
  void Begin(int64_t revision) { began_ = revision; }
  bool has_begun() const { return began_ > 0; }
  bool empty() const { return own_.empty(); }
  bool IsForeign(const std::string& key) const { return foreign_.contains(DigestOf(key)); }

  // A read of the target found this version; null: none. Returns whether the import may change it.
  absl::StatusOr<bool> Observe(Fiber& fiber, const std::string& key, const mvccpb::KeyValue* found);
  // The key is missing after a put with this lease got no answer. If the lease has expired, that
  // explains it. Call it before Observe.
  absl::Status NoteUnansweredPut(Fiber& fiber, const std::string& key, int64_t lease);
  // False for a foreign key, and while the key's lease is orphaned (lease_expiry.h).
  absl::StatusOr<bool> MayWrite(Fiber& fiber, const std::string& key, bool is_put);
  // Whether a put that MayWrite has refused must still wait.
  absl::StatusOr<bool> IsPutDeferred(Fiber& fiber);
  // Fills in a comparison that fails if another client has changed the key.
  void Guard(const std::string& key, etcdserverpb::Compare& compare) const;
  void NotePut(const std::string& key, int64_t revision, int64_t lease) {
    own_[DigestOf(key)] = {revision, lease};
  }
  void NoteDeletion(const std::string& key) { own_.erase(DigestOf(key)); }

  void ForgetDeferredPuts() { awaited_leases_.clear(); }

  // FAILED_PRECONDITION names the foreign keys.
  absl::Status CheckNoneIsForeign() const;

 private:
  using Digest = std::array<uint64_t, 2>;
  struct Own final {
    int64_t revision = 0;
    int64_t lease = 0;
  };

  static Digest DigestOf(const std::string& key);
  void MarkForeign(const std::string& key);

  LeaseCopy& leases_;
  const std::function<void(std::string)> say_;
  int64_t began_ = 0;
  absl::btree_map<Digest, Own> own_;
  absl::btree_set<Digest> foreign_;
  std::string foreign_names_;  // of the first few
  std::set<int64_t> awaited_leases_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_TARGET_KEYS_H_
