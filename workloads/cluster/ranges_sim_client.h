// RangesSimClient: one simulated client of the partitioned keyspace, with every answer recorded.
//
// A key is a digit and a letter: a list, an account, a counter or a register. The digits spread
// them over the partitions. "80" to "89" are a set, for phantoms and the deletion of ranges.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_RANGES_SIM_CLIENT_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_RANGES_SIM_CLIENT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "framework/base/random.h"
#include "kv/partitions/client/client.h"
#include "sim/cluster/workload.h"
#include "workloads/cluster/ranges_history.h"

namespace lockstep::system {

inline constexpr uint64_t kKeyDigits = 8;

// Borrows all that it is given. Its methods suspend.
class RangesSimClient final {
 public:
  // `history_length`: for how long the cluster keeps old versions.
  RangesSimClient(runtime::Environment& environment, const sim::ClientPlan& plan,
                  RangesHistory& history, Duration history_length, ranges::Endpoints endpoints);

  // One turn: several operations at the same time on few keys, so that they meet.
  void RunBurst(Fiber& fiber);
  // Reads all keys. False: it failed.
  bool ReadAll(Fiber& fiber);

 private:
  // One line of operations within a burst.
  struct Strand;
  // A transaction, and what it has read of the stored state.
  struct Open final {
    ranges::Transaction transaction;
    std::vector<checkers::StampedRead> reads{};
  };

  // `dice`: below 100; it chooses the operation.
  void RunOne(Strand& strand, uint64_t dice);
  void AppendToLists(Strand& strand);
  void Transfer(Strand& strand);
  void ReadAccounts(Strand& strand);
  void Count(Strand& strand);
  void WriteBlindly(Strand& strand);
  void ReadRegisters(Strand& strand, size_t count);
  void ChangeSet(Strand& strand);
  void ScanInPages(Strand& strand);
  void ReadThePast(Strand& strand);
  // Keeps a read of a key that is then deleted, and commits with it when the history has passed.
  void CommitStaleRead(Strand& strand);

  std::optional<Open> Begin(Strand& strand);
  // Nothing: it failed. Otherwise the value, which is empty if the key does not exist.
  std::optional<std::string> Get(Strand& strand, Open& open, const std::string& key);
  std::optional<ranges::Rows> Read(Strand& strand, std::vector<std::string> keys,
                                   ranges::Stamp stamp);
  checkers::Outcome Commit(Strand& strand, const Open& open);
  // The ways to commit besides ranges::Client::Commit. As there, DEADLINE_EXCEEDED means unknown.
  absl::StatusOr<ranges::Committed> CommitWithoutId(Strand& strand,
                                                    const ranges::Transaction& transaction);
  absl::StatusOr<ranges::Committed> CommitRepeatedly(Strand& strand,
                                                     const ranges::Transaction& transaction);
  absl::StatusOr<ranges::Committed> CommitBesideQuestion(Strand& strand,
                                                         const ranges::Transaction& transaction);

  checkers::StampedOperation Call(Strand& strand, checkers::StampedOperation::Kind kind,
                                  const std::string& what);
  void Return(checkers::StampedOperation read, ranges::Stamp stamp);

  runtime::Environment& environment_;
  const sim::ClientPlan& plan_;
  RangesHistory& history_;
  const Duration history_length_;
  ranges::Endpoints endpoints_;
  std::vector<ranges::Stamp> stamps_;  // that it was told
  std::optional<Open> stale_;
  MonoTime stale_since_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_RANGES_SIM_CLIENT_H_
