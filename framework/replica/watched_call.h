// WatchedCall: names a call in the CrashFile whenever it has the thread, so that the next process
// knows where this one ended, also without a signal handler. A call that only waits is not blamed.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_WATCHED_CALL_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_WATCHED_CALL_H_

#include "framework/fiber/scheduler.h"
#include "framework/replica/crash_file.h"

namespace lockstep::replica {

// Lives as long as the call runs on that fiber. Calls may nest. Borrows the file.
class WatchedCall final : private fiber::TurnObserver {
 public:
  // REQUIRES: the cause of `call` is kSilentEnd.
  WatchedCall(Fiber& fiber, CrashFile& file, const CrashRecord& call)
      : fiber_(fiber), file_(file), call_(call), outer_(fiber.Observe(this)) {
    file_.NoteRunning(call_);
  }
  WatchedCall(const WatchedCall&) = delete;
  WatchedCall& operator=(const WatchedCall&) = delete;
  ~WatchedCall() override {
    fiber_.Observe(outer_);
    file_.NoteReturned(call_);
    if (outer_ != nullptr) outer_->OnResume();
  }

 private:
  void OnSuspend() override { file_.NoteRunning(CrashRecord()); }
  void OnResume() override { file_.NoteRunning(call_); }

  Fiber& fiber_;
  CrashFile& file_;
  const CrashRecord call_;
  fiber::TurnObserver* const outer_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_WATCHED_CALL_H_
