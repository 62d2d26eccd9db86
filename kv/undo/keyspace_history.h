// KeyspaceHistory: the History of an etcd keyspace.
#ifndef LOCKSTEP_KV_UNDO_KEYSPACE_HISTORY_H_
#define LOCKSTEP_KV_UNDO_KEYSPACE_HISTORY_H_

#include "framework/base/ids.h"
#include "kv/migration/steady_client.h"
#include "kv/undo/history.h"

namespace lockstep::kv {
class ChangedKeysRequest;
class ChangedKeysResponse;
}  // namespace lockstep::kv

namespace lockstep::undo {

inline constexpr char kTimesMethod[] = "/lockstep.kv.Revisions/Times";
inline constexpr char kChangedKeysMethod[] = "/lockstep.kv.Revisions/ChangedKeys";

absl::Status SkippedRevisionError(int64_t revision);

using ReadChangedKeys =
    absl::FunctionRef<absl::Status(const kv::ChangedKeysRequest&, kv::ChangedKeysResponse&)>;
// As History::Scan, with `read` in place of kChangedKeysMethod.
absl::Status ScanChangedKeys(ReadChangedKeys read, const Span& span, Window window,
                             History::Visitor visit);

struct KeyspaceState final {
  ClusterId cluster;  // as clients see it
  GroupId group;
  Present present;
  int64_t compacted = 0;
  int64_t asked_time_ms = 0;  // of the revision that was asked for
};

// Borrows the client.
class KeyspaceHistory final : public History {
 public:
  explicit KeyspaceHistory(kv::SteadyClient& client) : client_(client) {}

  absl::StatusOr<Present> ReadPresent(Fiber& fiber) override;
  absl::StatusOr<int64_t> RevisionBefore(Fiber& fiber, int64_t time_ms) override;
  absl::Status Scan(Fiber& fiber, const Span& span, Window window, Visitor visit) override;
  absl::StatusOr<bool> Apply(Fiber& fiber, std::span<const Write> writes) override;
  absl::StatusOr<std::vector<WriteState>> Check(Fiber& fiber,
                                                std::span<const Write> writes) override;
  absl::StatusOr<std::optional<int64_t>> ReadRoom(Fiber& fiber) override;
  std::string Describe(const Change& change) const override;

  // These two suspend.
  absl::StatusOr<KeyspaceState> ReadState(Fiber& fiber, int64_t asked_revision = 0);
  absl::StatusOr<bool> HasLease(Fiber& fiber, int64_t lease);

 private:
  absl::Status ExplainCompaction(Fiber& fiber, int64_t wanted);

  kv::SteadyClient& client_;
};

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_KEYSPACE_HISTORY_H_
