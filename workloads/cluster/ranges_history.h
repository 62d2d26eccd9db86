// RangesHistory: what the clients of the partitioned keyspace asked and were told, and the verdict.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_RANGES_HISTORY_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_RANGES_HISTORY_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "checkers/stamp_certificate.h"
#include "checkers/transactions/txn_history.h"
#include "sim/world.h"
#include "workloads/cluster/feed_oracle.h"
#include "workloads/cluster/vote_monitor.h"

namespace lockstep::system {

// A read of a list, or the append of one element.
struct ListStep final {
  std::string key;
  std::optional<int64_t> appended;
  std::vector<int64_t> read;
};

// A commit as its client saw it.
struct CommitRecord final {
  std::string id;  // empty: the node made it; the value of the first write is unique then
  checkers::Outcome outcome = checkers::Outcome::kUnknown;
  checkers::StampedOperation operation;  // has a stamp only if the client was told one
};

class RangesHistory final {
 public:
  explicit RangesHistory(sim::World& its_world) : world(its_world) {}

  void AddRead(checkers::StampedOperation read) { reads_.push_back(std::move(read)); }
  void AddCommit(CommitRecord commit) { commits_.push_back(std::move(commit)); }
  void AddWindow(FeedWindow window) { windows_.push_back(std::move(window)); }
  // For the checker that knows no stamps.
  void AddListTransaction(uint64_t client, int64_t call, int64_t returned,
                          checkers::Outcome outcome, const std::vector<ListStep>& steps);
  // OUT_OF_RANGE for `stamp` is allowed only once that is older than `age_min`. Asks the cluster
  // for its time, and so may suspend.
  void JudgeRefusal(Fiber& fiber, ranges::Client& client, const absl::Status& status,
                    ranges::Stamp stamp, Duration age_min);
  // What a client has found wrong by itself. The first one counts.
  void Report(checkers::Violation violation);

  // REQUIRES: a read was added.
  const checkers::StampedOperation& last_read() const { return reads_.back(); }
  VoteMonitor& votes() { return votes_; }
  bool HasFailed() const { return violation_.has_value() || votes_.violation().has_value(); }
  // REQUIRES: no commit is under way, or HasFailed().
  std::optional<checkers::Violation> Check();

  sim::World& world;
  uint64_t invoked = 0;
  uint64_t completed = 0;
  Duration length{0};  // for how long the cluster keeps old versions
  // Moves that the planner has accepted.
  uint64_t moves = 0;
  // The newest acknowledged commits that have an id, with their timestamps.
  std::deque<std::pair<ranges::Transaction, ranges::Stamp>> acknowledged;

 private:
  // Adds the commit to the operations if it happened, and compares that with what its client heard.
  std::optional<checkers::Violation> Resolve(CommitRecord commit,
                                             std::vector<checkers::StampedOperation>& operations);

  std::vector<checkers::StampedOperation> reads_;
  std::vector<CommitRecord> commits_;
  std::vector<FeedWindow> windows_;
  checkers::TxnHistory lists_;
  VoteMonitor votes_;
  std::optional<checkers::Violation> violation_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_RANGES_HISTORY_H_
