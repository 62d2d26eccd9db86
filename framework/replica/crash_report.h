// CrashReport: if the process crashes inside a state machine, names the entry or the query on
// stderr and has it recorded for the next process.
//
// While an object exists, the process has handlers for SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP and
// SIGABRT, and the object's thread has a stack for them. They pass each signal on to the previous
// handler. A call of exit or quick_exit counts as a crash too.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_CRASH_REPORT_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_CRASH_REPORT_H_

#include <array>
#include <optional>
#include <string>

#include "framework/base/ids.h"
#include "framework/fiber/scheduler.h"
#include "framework/machine/state_machine.h"
#include "framework/raft/entry.h"
#include "framework/replica/crash_file.h"

namespace lockstep::replica {

// A signal handler calls these, so they must not allocate memory or take a lock.
class CrashWitness {
 public:
  virtual ~CrashWitness() = default;
  // `entry` is null for a query.
  virtual void OnCrash(const raft::Entry* entry, CrashCause cause) = 0;
  // DescribeEntry has returned for that entry.
  virtual void OnDescribed() {}
  // What runs if there is no entry, as messages name it.
  virtual const char* subject() const { return "Query"; }
  // Says more about it, or nothing. It alone may allocate memory, as DescribeEntry does.
  virtual std::string Describe() const { return ""; }
};

// Ends with a zero.
using CrashLine = std::array<char, 512>;

// REQUIRES: it is a local variable of the fiber that applies entries, or that runs the query.
class CrashReport final : public fiber::ListLink {
 public:
  // `entry` refers to a variable that points to the entry while it is applied, and is null
  // otherwise. `witness` may be null.
  CrashReport(Fiber& fiber, GroupId group, const machine::StateMachine& machine,
              const raft::Entry* const& entry, CrashWitness* witness);
  // For one query.
  CrashReport(Fiber& fiber, GroupId group, CrashWitness& witness);
  ~CrashReport();

  // For the signal handler.
  bool is_running() const {
    return (entry_ == nullptr || *entry_ != nullptr) && fiber_.scheduler().current() == &fiber_;
  }
  // Records the crash too, if `recorded` is set.
  void Print(const char* cause, std::optional<CrashCause> recorded) const;
  void RecordSilently(CrashCause cause) const;
  std::optional<CrashLine> NoteBusySecond() const;

 private:
  void Link();

  Fiber& fiber_;
  const GroupId group_;
  CrashWitness* const witness_;
  // Both are null for a query.
  const machine::StateMachine* const machine_ = nullptr;
  const raft::Entry* const* const entry_ = nullptr;
  mutable raft::Index busy_at_;
  mutable int busy_seconds_ = 0;  // in that entry, or in the query
};

// For other signal handlers: prints the report of the entry that this thread is applying, if any.
void ReportRunningEntry(const char* cause);
// For a signal handler that interrupts this thread after each second of its CPU time. Once it has
// met the same entry or query five times, it records kEndlessLoop, so that a kill counts as a crash
// of that call. It then returns a line for stderr.
std::optional<CrashLine> NoteBusySecond();
// For a simulated crash: leaves the record that a signal at this point would leave.
void RecordCrashOfRunningCall(CrashCause cause);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_CRASH_REPORT_H_
