// PartitionHistory: the History of the partitions, from their change feed.
#ifndef LOCKSTEP_KV_UNDO_PARTITION_HISTORY_H_
#define LOCKSTEP_KV_UNDO_PARTITION_HISTORY_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kv/partitions/client/client.h"
#include "kv/undo/history.h"

namespace lockstep::undo {

// The last stamp before that time.
ranges::Stamp StampBefore(int64_t time_ms);
Change ChangeAtStamp(ranges::Stamp stamp, bool is_deletion);

// Borrows the client.
class PartitionHistory final : public History {
 public:
  explicit PartitionHistory(ranges::Client& client) : client_(client) {}

  absl::StatusOr<Present> ReadPresent(Fiber& fiber) override;
  absl::StatusOr<int64_t> RevisionBefore(Fiber& fiber, int64_t time_ms) override;
  absl::Status Scan(Fiber& fiber, const Span& span, Window window, Visitor visit) override;
  absl::StatusOr<bool> Apply(Fiber& fiber, std::span<const Write> writes) override;
  absl::StatusOr<std::vector<WriteState>> Check(Fiber& fiber,
                                                std::span<const Write> writes) override;
  absl::StatusOr<std::optional<int64_t>> ReadRoom(Fiber& fiber) override;
  std::string Describe(const Change& change) const override;

  // Whether each key had its `newest` version at the stamp. OUT_OF_RANGE as for Scan. Suspends.
  absl::StatusOr<bool> HadNewest(Fiber& fiber, const std::map<std::string, ChangedKey>& keys,
                                 ranges::Stamp stamp);

 private:
  using RowVisitor = absl::FunctionRef<absl::Status(size_t index, ranges::Row* row)>;

  // Visits each key, with null if it does not exist.
  absl::Status ReadKeys(Fiber& fiber, const std::vector<std::string>& keys, ranges::Stamp stamp,
                        RowVisitor visit);

  absl::StatusOr<std::vector<WriteState>> CheckAt(Fiber& fiber, std::span<const Write> writes,
                                                  ranges::Stamp stamp);
  // Of the keys that must not exist, those that have changed up to the stamp.
  absl::StatusOr<std::set<std::string>> FindChangedSinceScan(Fiber& fiber,
                                                             std::span<const Write> writes,
                                                             ranges::Stamp stamp);

  ranges::Client& client_;
  ranges::Stamp scanned_until_ = 0;
};

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_PARTITION_HISTORY_H_
