// AppliedLog: what the replicas of a group did, as the events of each revision: the truth that
// watches are judged by.
#ifndef LOCKSTEP_WORKLOADS_KV_APPLIED_LOG_H_
#define LOCKSTEP_WORKLOADS_KV_APPLIED_LOG_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "checkers/monitors/watch_monitor.h"
#include "framework/machine/state_machine.h"
#include "workloads/kv/kv_model.h"

namespace lockstep::kv {

// Executes on a model whatever a replica is the first to apply.
class AppliedLog final {
 public:
  using OnRevision = std::function<void(std::vector<checkers::WatchEvent> events)>;
  explicit AppliedLog(OnRevision on_revision) : on_revision_(std::move(on_revision)) {}
  AppliedLog(const AppliedLog&) = delete;
  AppliedLog& operator=(const AppliedLog&) = delete;

  // Replicas tell their entries in order; entries that another has told are known.
  void OnApplied(uint64_t index, std::string_view command);

 private:
  // The puts and deletions that the command made, in their order.
  std::vector<etcdserverpb::RequestOp> Execute(std::string_view command);

  const OnRevision on_revision_;
  uint64_t applied_ = 0;
  KvModel model_;
  std::map<std::string, std::string> values_;  // as of its revision
};

// The logs of a universe's groups. No machine is told of which group it is, so the first letter of
// its keys says it: each group has its own.
class AppliedLogs final {
 public:
  AppliedLogs() = default;
  AppliedLogs(const AppliedLogs&) = delete;
  AppliedLogs& operator=(const AppliedLogs&) = delete;

  // Of the next group. Returns the letter that its keys begin with.
  char Add(AppliedLog& log);
  // The same machine, which tells its group's log of each command that it has applied. The logs
  // outlive it.
  std::unique_ptr<machine::StateMachine> Wrap(std::unique_ptr<machine::StateMachine> machine);
  // Null if the command changes no keys.
  AppliedLog* LogOf(std::string_view command) const;

 private:
  std::vector<AppliedLog*> logs_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_APPLIED_LOG_H_
