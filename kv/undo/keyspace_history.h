// KeyspaceHistory: the History of an etcd keyspace.
#ifndef LOCKSTEP_KV_UNDO_KEYSPACE_HISTORY_H_
#define LOCKSTEP_KV_UNDO_KEYSPACE_HISTORY_H_

#include "kv/migration/steady_client.h"
#include "kv/undo/history.h"

namespace lockstep::undo {

inline constexpr char kTimesMethod[] = "/lockstep.kv.Revisions/Times";
inline constexpr char kChangedKeysMethod[] = "/lockstep.kv.Revisions/ChangedKeys";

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

 private:
  absl::Status ExplainCompaction(Fiber& fiber, int64_t wanted);

  kv::SteadyClient& client_;
};

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_KEYSPACE_HISTORY_H_
