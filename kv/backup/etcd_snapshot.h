// EtcdSnapshot: a snapshot of etcd 3.4 to 3.6, or the database of a member, and what it holds.
#ifndef LOCKSTEP_KV_BACKUP_ETCD_SNAPSHOT_H_
#define LOCKSTEP_KV_BACKUP_ETCD_SNAPSHOT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"
#include "kv/backup/etcd_lease.h"
#include "kv/bbolt/reader.h"
#include "kv/state/auth/auth_rows.h"
#include "kv/state/mvcc/etcd_row.h"

namespace mvccpb {
class KeyValue;
}

namespace lockstep::kv {

// Whether a file ends with a SHA-256 of what is before it: snapshots that were saved do, databases
// that were copied do not.
bool HasDigest(uint64_t file_bytes);

struct SnapshotDigest final {
  std::string actual;  // SHA-256 of the database
  std::string stored;  // what the file says; "": nothing
  // DATA_LOSS: it says another one.
  absl::Status Check() const;
};
// Reads all of it. Suspends.
absl::StatusOr<SnapshotDigest> ReadDigest(Fiber& fiber, bbolt::Source& file);

// What is in the buckets beside that of the keys. A value.
struct EtcdFacts final {
  int64_t compacted = 0;  // the newest revision that was compacted; 0: none
  std::vector<std::string> members;
  std::vector<EtcdLease> leases;
  AuthHead auth;
  std::map<std::string, User> users;
  std::map<std::string, Role> roles;
  struct Alarm final {
    uint64_t member = 0;
    int type = 0;  // etcdserverpb::AlarmType
  };
  std::vector<Alarm> alarms;
};

// One version of a key, or its deletion. Borrowed during the visit.
using VisitRow = absl::FunctionRef<absl::Status(const EtcdRowPlace&, const mvccpb::KeyValue&)>;

// Reads the file for one purpose: open it again for the next. Borrows it. All functions suspend.
class EtcdSnapshot final {
 public:
  // INVALID_ARGUMENT: it is no snapshot of etcd. DATA_LOSS: it is damaged, or cut short.
  static absl::StatusOr<EtcdSnapshot> Open(Fiber& fiber, bbolt::Source& file);

  // At most once.
  absl::StatusOr<EtcdFacts> ReadFacts(Fiber& fiber);
  // All versions in the order of their revisions, at most once. A row without a key is the mark of
  // a restore that raised the revision. DATA_LOSS: a row makes no sense.
  absl::Status VisitRows(Fiber& fiber, VisitRow visit);

  // What `etcdctl snapshot status` says, of version 3.4. Instead of the two above.
  struct Status final {
    uint32_t hash = 0;     // CRC-32C of names, keys and values
    int64_t revision = 0;  // of the newest row
    uint64_t rows = 0;     // in all buckets
    uint64_t bytes = 0;    // of the database
  };
  absl::StatusOr<Status> ReadStatus(Fiber& fiber);

 private:
  explicit EtcdSnapshot(bbolt::Database database) : database_(std::move(database)) {}

  using VisitEntry = absl::FunctionRef<absl::Status(std::string_view key, std::string_view value)>;
  // Of a bucket that may be missing.
  absl::Status VisitBucket(Fiber& fiber, std::string_view name, VisitEntry visit);

  bbolt::Database database_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_BACKUP_ETCD_SNAPSHOT_H_
