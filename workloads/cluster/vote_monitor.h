// VoteMonitor: what became of each transaction, by the entries of all partitions.
//
// It follows the rule and not the gateways: a transaction is committed if all its parts have voted
// yes, at the greatest of their stamps. Its oracle is "all or nothing".
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_VOTE_MONITOR_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_VOTE_MONITOR_H_

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "checkers/violation.h"
#include "kv/partitions/proto/terms.h"
#include "workloads/cluster/lock_monitor.h"

namespace lockstep::system {

class VoteMonitor final {
 public:
  // Of any partition, when the first replica applies it.
  void OnApplied(std::string_view command, std::string_view result);
  // The same for the system group or a partition. It also checks the premises of lock_monitor.h.
  void OnAppliedIn(GroupId group, std::string_view command, std::string_view result);

  // Nothing: it is not committed, so far.
  std::optional<ranges::Stamp> CommitOf(const std::string& id) const;
  // The ids under which a value was sent to be put.
  const std::set<std::string>& IdsOf(const std::string& value) { return ids_by_value_[value]; }

  // For a restore, which puts the same values again.
  void IgnoreLaterValues() { notes_values_ = false; }
  uint64_t transfers() const { return locks_.transfers(); }
  const std::optional<checkers::Violation>& violation() const { return violation_; }

 private:
  struct Fate final {
    // By the anchors of all parts, and then by their own.
    std::map<std::vector<std::string>, std::map<std::string, ranges::Stamp>> votes;
    std::set<ranges::Stamp> decisions;  // that anybody has acted on; 0: aborted
    bool is_too_old = false;            // some partition has forgotten it
  };

  void Judge(const std::string& id);
  void Report(const std::string& id, const std::string& verdict);

  std::map<std::string, Fate> fates_;
  std::map<std::string, std::set<std::string>> ids_by_value_;
  std::optional<checkers::Violation> violation_;
  LockMonitor locks_;
  bool notes_values_ = true;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_VOTE_MONITOR_H_
