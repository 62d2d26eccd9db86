// Archivers: runs an Archiver for each schedule with a log archive while this node leads, and has
// the node keep its log for them while it does not.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVERS_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVERS_H_

#include <map>
#include <memory>

#include "framework/backups/log/archiver.h"
#include "framework/backups/scheduler.h"

namespace lockstep::backups {

// Used on shard 0. Methods with a Fiber suspend.
class Archivers final {
 public:
  // Borrows the scheduler and the node.
  Archivers(Scheduler& scheduler, const replica::GroupClient& node, ClusterLogs logs)
      : scheduler_(scheduler), node_(node), logs_(std::move(logs)) {}
  ~Archivers();

  // Works until the fiber is unwound.
  void Run(Fiber& fiber);
  // Sets ScheduleState::archiver of all schedules as the node's role asks.
  void Update(Fiber& fiber);

 private:
  [[noreturn]] void KeepLogs(Fiber& fiber);
  void Start(const std::string& name, const std::shared_ptr<ScheduleState>& state, raft::Term term);
  replica::ArchiveMarks CommonMarks() const;

  struct Running final {
    std::shared_ptr<ScheduleState> state;
    std::unique_ptr<fiber::Scope> fibers;
  };

  Scheduler& scheduler_;
  const replica::GroupClient& node_;
  ClusterLogs logs_;
  std::map<std::string, Running> running_;  // by schedule
  bool has_archive_ = false;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVERS_H_
