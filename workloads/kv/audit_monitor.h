// AuditMonitor: what a client was told to be done is in the audit log of the member that it asked.
#ifndef LOCKSTEP_WORKLOADS_KV_AUDIT_MONITOR_H_
#define LOCKSTEP_WORKLOADS_KV_AUDIT_MONITOR_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "checkers/violation.h"
#include "framework/node/node.h"
#include "framework/runtime/environment.h"
#include "sim/world.h"

namespace lockstep::kv {

// Reads the file whenever a member starts, which is when something can be missing: there have to be
// as many lines that follow from each other as changes that were acknowledged. Where disks fail,
// lose something or are exchanged, nothing is promised.
//
// The universe's nodes refer to it. Borrows the world, and the run's first violation.
class AuditMonitor final {
 public:
  AuditMonitor(sim::World& world, std::optional<checkers::Violation>& violation)
      : world_(world), violation_(violation) {}
  AuditMonitor(const AuditMonitor&) = delete;
  AuditMonitor& operator=(const AuditMonitor&) = delete;

  // For a node that has an audit log.
  void Listen(replica::NodeOptions& options);
  // The member with that client port has answered that it has changed something.
  void OnChanged(const runtime::Address& member) { ++changes_[member]; }

 private:
  bool DisksAreGood() const;
  void Judge(const runtime::Address& member, const std::string& file, uint64_t changes);

  sim::World& world_;
  std::map<runtime::Address, uint64_t> changes_;
  std::optional<checkers::Violation>& violation_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_AUDIT_MONITOR_H_
