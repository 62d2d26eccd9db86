// LockMonitor: checks the premises of serializable transactions whenever a partition prepares or
// commits one. Its oracles are "lock exclusion", "read validation", "prepare record" and
// "timestamp bound".
//
// It keeps its own locks and versions, from commands and results alone, and never sweeps them.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_LOCK_MONITOR_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_LOCK_MONITOR_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "checkers/violation.h"
#include "framework/base/ids.h"
#include "kv/partitions/proto/messages.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::system {

class LockMonitor final {
 public:
  // Call these when the first replica applies a command.
  void OnSystemCommand(std::string_view command);
  void OnPartitionCommand(GroupId group, std::string_view command, std::string_view result);

  // Splits and merges that have ended.
  uint64_t transfers() const { return transfers_; }
  const std::optional<checkers::Violation>& violation() const { return violation_; }

 private:
  struct Footprint final {
    std::vector<ranges::Span> reads;     // validated against the read timestamp
    std::vector<ranges::Span> guarded;   // the reads and the deleted ranges
    std::map<std::string, bool> writes;  // whether the key exists afterwards
  };
  struct Version final {
    ranges::Stamp stamp = 0;
    bool exists = false;
  };
  struct Partition final {
    void Commit(const Footprint& footprint, ranges::Stamp stamp);

    std::set<std::string> seen;                 // transaction ids
    std::map<std::string, Footprint> prepared;  // by id, until resolved
    std::map<std::string, Version> newest;      // by key
    uint64_t epoch = 1;
    ranges::Span range;  // known after its first transfer
  };

  static Footprint FootprintOf(const Partition& partition, const ranges::internal::Part& part);
  void OnAccepted(Partition& partition, const ranges::internal::Part& part, ranges::Stamp stamp);
  void CheckExclusion(const std::string& id, const Footprint& writer, const Footprint& other);
  void OnConclude(Partition& partition, const ranges::internal::Conclude& conclude);
  void OnTransfer(Partition& partition, const ranges::internal::Result& result);
  void Report(const char* oracle, const std::string& id, const std::string& verdict);

  std::map<GroupId, Partition> partitions_;
  // The keys between a release and its activation, by the transfer's id and first key.
  std::map<std::pair<ranges::Stamp, std::string>, std::map<std::string, Version>> released_;
  ranges::Stamp bound_ = 0;
  uint64_t transfers_ = 0;
  std::optional<checkers::Violation> violation_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_LOCK_MONITOR_H_
