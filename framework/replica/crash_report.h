// CrashReport: names the entry on stderr if the process crashes inside a state machine.
//
// While an object exists, the process has handlers for SIGSEGV, SIGBUS, SIGFPE, SIGILL and SIGABRT,
// and the object's thread has a stack for them. They pass each signal on to the previous handler.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_CRASH_REPORT_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_CRASH_REPORT_H_

#include "framework/base/ids.h"
#include "framework/fiber/scheduler.h"
#include "framework/machine/state_machine.h"
#include "framework/raft/entry.h"

namespace lockstep::replica {

// REQUIRES: it is a local variable of the fiber that applies entries.
class CrashReport final : public fiber::ListLink {
 public:
  // `entry` refers to a variable that points to the entry while it is applied, and is null
  // otherwise.
  CrashReport(Fiber& fiber, GroupId group, const machine::StateMachine& machine,
              const raft::Entry* const& entry);
  ~CrashReport();

  // For the signal handler.
  bool is_applying() const { return entry_ != nullptr && fiber_.scheduler().current() == &fiber_; }
  void Print(const char* cause) const;

 private:
  Fiber& fiber_;
  const GroupId group_;
  const machine::StateMachine& machine_;
  const raft::Entry* const& entry_;
};

// For other signal handlers: prints the report of the entry that this thread is applying, if any.
void ReportRunningEntry(const char* cause);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_CRASH_REPORT_H_
