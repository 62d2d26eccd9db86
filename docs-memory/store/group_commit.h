// GroupCommit: writes, from the moment when somebody asks for one until the disk has it.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_GROUP_COMMIT_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_GROUP_COMMIT_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/store/receipts.h"
#include "framework/base/time.h"
#include "framework/fiber/sync.h"
#include "framework/log/log.h"

namespace lockstep::docs {

// Operations that somebody waits for.
struct WriteRequest final {
  std::vector<Operation> operations;
  std::optional<BatchMode> batch;  // nothing: one operation
  Durability durability = Durability::kSync;
  MonoTime since;  // when it was queued
  // Of a write that another process sent. Its operations are those above.
  std::unique_ptr<ForwardedWrite> forwarded;
  std::function<std::string(const absl::StatusOr<WriteResult>&)> encode;
  std::optional<int64_t> expire_receipts_before_ms;
  // The answer, once `done` is set.
  std::string encoded;  // of a forwarded write
  WriteResult result;
  absl::Status status;
  fiber::Event done;
};
using WriteRequestRef = std::shared_ptr<WriteRequest>;

// What one run of the writer made.
struct WriteGroup final {
  std::vector<WriteRequestRef> requests;
  ReadStateRef state;   // what readers may see of it; null: nothing changed
  raft::WriteId write;  // of the log: once it is durable, so is the group
};

// A request waits in the queue until the writer takes it. The writer makes one group of all that
// wait. The group is in flight until the disk has it. Meanwhile the writer makes the next ones, and
// whatever has gathered shares a data sync.
//
// Invariants:
//   1. Groups are released in the order in which they were launched, each once, and only when the
//      disk has them.
//   2. Once Fail was called, none is released any more: all requests end with that failure.
// Belongs to the store's core. Functions with a Fiber& may suspend, no others.
class GroupCommit final {
 public:
  // `release` hears of each group that the disk has. It must not suspend.
  explicit GroupCommit(std::function<void(const WriteGroup&)> release)
      : release_(std::move(release)) {}
  GroupCommit(const GroupCommit&) = delete;
  GroupCommit& operator=(const GroupCommit&) = delete;

  // For those who ask. REQUIRES: not full, and no failure.
  void Add(WriteRequestRef request);
  bool full() const { return queue_.size() >= kQueueMax; }
  size_t queued() const { return queue_.size(); }
  static constexpr size_t kQueueMax = 10'000;

  // For the writer: waits until there are requests, and room in flight. False: there was a failure.
  // After true, the writer takes requests and then launches a group of them.
  bool AwaitWork(Fiber& fiber);
  // Null: nobody waits.
  WriteRequestRef Take();
  void Launch(WriteGroup group);

  // For the log: the disk has this write, and all before it.
  void OnDurable(raft::WriteId write);

  // Until the disk has the write. Returns the failure if there was one.
  absl::Status AwaitDurable(Fiber& fiber, raft::WriteId write);
  bool IsDurable(raft::WriteId write) const { return write <= durable_; }
  // Until every request was released. Returns the failure if there was one.
  absl::Status AwaitIdle(Fiber& fiber);

  // Nothing is written any more. The first failure counts.
  void Fail(const absl::Status& failure);
  const absl::Status& failure() const { return failure_; }

 private:
  void Release();
  void Refuse(WriteRequest& request) const;

  const std::function<void(const WriteGroup&)> release_;
  std::deque<WriteRequestRef> queue_;
  bool is_grouping_ = false;  // the writer has taken requests that it has not launched
  std::deque<WriteGroup> in_flight_;
  raft::WriteId durable_;
  absl::Status failure_;
  fiber::WaitQueue added_;     // for the writer
  fiber::WaitQueue progress_;  // something was launched, became durable, or failed
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_GROUP_COMMIT_H_
