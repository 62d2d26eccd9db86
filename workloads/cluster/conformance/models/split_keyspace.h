// SplitKeyspace: a few partitions and their clients, judged by one history of all keys.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_SPLIT_KEYSPACE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_SPLIT_KEYSPACE_H_

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "workloads/cluster/conformance/models/key_history.h"
#include "workloads/cluster/conformance/models/lone_partition.h"
#include "workloads/cluster/partition/request_source.h"

namespace lockstep::mixed {

// Each command takes one nanosecond, so stamps often meet the boundary of a comparison.
class SplitKeyspace {
 public:
  using Result = ranges::internal::Result;
  using Span = ranges::Span;
  using Stamp = ranges::Stamp;

  // A partition, and what it must know.
  struct Owner final {
    GroupId group;
    Span range;
    std::unique_ptr<LonePartition> replica;
    uint64_t epoch = 1;
    Stamp resized_at = 0;
    Stamp repaired_at = 0;
    Stamp horizon = 0;
    Stamp frozen_until = 0;
    bool is_exporting = false;
    // Since its export began. A restart or a long pause counts as many.
    int journaled = 0;
  };
  struct Transaction final {
    std::string id;
    std::string key;
    Stamp commit = 0;     // 0: it aborts
    Stamp locked_at = 0;  // 0: it has no lock
  };
  // So many commands fit the smallest journal of an export.
  static constexpr int kJournalCommands = 12;

  explicit SplitKeyspace(Script& its_script);

  // Steps.
  void Write();
  void Conclude();
  void AskOutcome();
  void Read();
  void Measure();
  void FilterOpenRows();
  void Sweep();
  void Expand();
  void Restart();
  void Pause();

  Owner NewOwner(GroupId group, const Span& range);
  Result Apply(Owner& owner, const ranges::internal::Command& command);
  // Compares the rows at `at`, or with `after` the changes since then.
  void Compare(Owner& owner, const Span& span, Stamp at, Stamp after = 0);
  system::RequestSource Requests() { return system::RequestSource(script.Below(SIZE_MAX)); }

  Script& script;
  std::array<Owner, 4> owners;
  KeyHistory history;
  std::vector<Transaction> unfinished;
  Stamp now = 100;

 private:
  // Any partition while the key has none.
  Owner& OwnerOf(const std::string& key);
  Stamp Past();
  std::string NewId();
  bool IsLocked(const Span& span, Stamp at) const;
  ranges::internal::Part DrawPart();
  Result::Code Predict(const Owner& owner, const ranges::internal::Part& part) const;

  const int64_t lifetime_;
  std::vector<Transaction> finished_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_SPLIT_KEYSPACE_H_
