// Loop: the one thread of a shard. Drives its fibers, its sockets, its timers and what other
// threads post to it.
#ifndef LOCKSTEP_NET_LOOP_H_
#define LOCKSTEP_NET_LOOP_H_

#include <sys/epoll.h>

#include <array>
#include <cstdint>
#include <mutex>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"
#include "net/unique_fd.h"

namespace lockstep::net {

class TurnMeter;

// The monotonic clock of this machine, read now.
MonoTime ReadMonotonicClock();

// What wants to hear about one file descriptor.
class Watcher {
 public:
  virtual ~Watcher() = default;
  // `events`: EPOLL* bits. Remembers and wakes; runs nobody else's code, and closes and destroys
  // nothing: other events of the same batch may still point to what it would destroy.
  virtual void OnEvents(uint32_t events) = 0;
};

// Invariants:
//   1. Fibers and posted tasks run only after every event of a batch was handed to its watcher, so
//      that a closed descriptor is never heard of again.
//   2. scheduler().now() is the monotonic clock as it was when the last wait returned.
//   3. asleep_ implies posts_.empty(): only the post that finds the loop asleep pays for a wake-up.
//   4. Whoever runs fibers and tasks or hands out events has turn_.
// Owned by a ShardRuntime. Everything but Post, Stop and RunHere is for the loop's thread. Nothing
// here suspends.
class Loop final : public fiber::Driver {
 public:
  enum class Threads {
    kOwn,            // fibers run on the thread that has called Run
    kOwnAndCallers,  // ... and on those that call RunHere
  };

  explicit Loop(const fiber::Scheduler::Options& options = {}, Threads threads = Threads::kOwn);
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;
  ~Loop() override;

  fiber::Scheduler& scheduler() { return scheduler_; }

  // Runs fibers, events and tasks on this thread until Stop.
  void Run();
  // Thread-safe. Run returns after the round in which it hears of this; if the loop does not run,
  // the next Run returns at once.
  void Stop();
  // Thread-safe. `task` runs later on the loop's thread, outside any fiber, in order of posting.
  void Post(absl::AnyInvocable<void()> task);
  // Thread-safe. As Post; but if the loop sleeps, `task` and the fibers that are ready run on the
  // calling thread, at once, until `done` or until all of them wait. False: the loop is awake, or
  // does not run, and nothing has happened. Saves who waits for an answer two changes of threads.
  // So a fiber may go on on another thread than the one on which it waited.
  // REQUIRES: Threads::kOwnAndCallers; not called by a fiber of this loop.
  bool RunHere(absl::FunctionRef<void()> task, absl::FunctionRef<bool()> done);
  // Destroys the tasks that have not run. REQUIRES: the loop does not run.
  void DropPosts();

  // Reports edges of `events` on `fd`, the first one if it is there already, until `fd` is closed.
  // REQUIRES: the watcher lives until then, and no other descriptor shares the open file.
  absl::Status Watch(int fd, uint32_t events, Watcher& watcher);
  // As Watch, for a descriptor that is watched already: from now on by `watcher`.
  absl::Status Rewatch(int fd, uint32_t events, Watcher& watcher);
  // Call it before a watched descriptor is closed. If a child process has a copy, epoll would go on
  // reporting its events to a watcher that is gone.
  void Unwatch(int fd);

  // Both are looked at before every wait anyway.
  void OnReady(fiber::Scheduler&) override {}
  void OnEarlierTimer(fiber::Scheduler&) override {}

 private:
  friend class TurnMeter;

  // The other end of wake_fd_: there is nothing to do but to have woken.
  class WakeWatcher final : public Watcher {
   public:
    void OnEvents(uint32_t) override {}
  };

  absl::Status Control(int operation, int fd, uint32_t events, Watcher& watcher);
  // How long the next wait may take: zero if there is work.
  Duration WaitLimit();
  // Fills events_; how many there are.
  int Wait(Duration limit);
  // Gives `turn` away while there is nothing to do. No event is taken meanwhile: who has the turn
  // may destroy its watcher.
  void LendTurn(std::unique_lock<std::mutex>& turn, Duration limit);
  void Poll(std::unique_lock<std::mutex>& turn);
  void RunPosts();
  void RunFibers();

  UniqueFd epoll_fd_;
  UniqueFd wake_fd_;
  WakeWatcher wake_watcher_;
  fiber::Scheduler scheduler_;
  const Threads threads_;
  std::mutex turn_;
  TurnMeter* meter_ = nullptr;
  bool has_pwait2_ = true;
  bool stop_ = false;
  std::array<epoll_event, 256> events_;
  std::vector<absl::AnyInvocable<void()>> running_posts_;
  std::mutex mutex_;  // guards what follows
  std::vector<absl::AnyInvocable<void()>> posts_;
  bool asleep_ = false;
};

}  // namespace lockstep::net

#endif  // LOCKSTEP_NET_LOOP_H_
