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

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "kv/partitions/client/client.h"
#include "sim/cluster/workload.h"
#include "workloads/cluster/ranges_history.h"

namespace lockstep::system {

inline constexpr uint64_t kKeyDigits = 8;
// For ClientTurns::TakesStep. Those of the clients' operations follow.
enum RangesStepKind : uint8_t {
  kFeedSteps = 200,
  kBackupSteps,
  kLayoutSteps,
  kProbeSteps,
  kRangesStepKinds
};

// Borrows all that it is given. Its methods suspend.
class RangesSimClient final {
 public:
  RangesSimClient(runtime::Environment& environment, const sim::ClientPlan& plan,
                  RangesHistory& history, ranges::Endpoints endpoints);

  // One turn: several operations at the same time on few keys, so that they meet.
  void RunBurst(Fiber& fiber);
  // After each split, merge and move, asks for what must have survived it: the oldest versions and
  // changes, outcomes and conflicts (ranges_sim_probes.cc). Until the clients stop.
  void ProbeOwnershipChanges(Fiber& fiber);
  // Until no request is left to arrive again.
  void AwaitRepeats(Fiber& fiber);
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

  void ProbeHistory(Strand& strand, ranges::Stamp at, ranges::Stamp now);
  void ProbeOutcomes(Strand& strand);
  // `stamp` 0: its client was not told that it had committed.
  void RepeatLater(Strand& strand, const ranges::Transaction& transaction, ranges::Stamp stamp);
  // For the report of a failure.
  void Record(const checkers::StampedOperation& operation, const std::string& answer) const;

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
  ranges::Endpoints endpoints_;
  std::vector<ranges::Stamp> stamps_;  // that it was told
  std::optional<Open> stale_;
  MonoTime stale_since_;
  fiber::Scope repeats_{environment_.scheduler};
};

struct RangesSimClient::Strand final {
  Fiber& fiber;
  base::SequentialRandom random;
  ranges::Client client;
  uint64_t number;  // no other strand of the universe has it
  uint64_t focus;   // the first of the burst's digits
  uint64_t values = 0;

  uint64_t Below(uint64_t bound) { return random.Below(bound); }
  std::string Key(const std::string& kind) {
    return absl::StrCat((focus + 3 * Below(3)) % kKeyDigits, kind);
  }
  std::string Member() { return absl::StrCat("8", Below(10)); }
  int64_t Unique() { return static_cast<int64_t>(number * 100 + values++); }
  std::string Value() { return absl::StrCat("v", Unique()); }
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_RANGES_SIM_CLIENT_H_
