#include "net/loop.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "net/turn_meter.h"

namespace lockstep::net {
namespace {

// Resumptions between two looks at the sockets, the timers and the posts.
constexpr int kResumesPerRound = 256;
// Or if they have taken that long, by a clock that is read now and then: who works at length and
// yields must not keep others from being heard.
constexpr Duration kRoundLimit = Milliseconds(1);
constexpr int kResumesPerLook = 8;
constexpr Duration kForever = Duration::max();

// glibc has this function only from 2.35 on.
int EpollPwait2(int epoll, epoll_event* events, int count, const timespec* timeout) {
  constexpr long kEpollPwait2 = 441;  // on x86-64 and arm64; old kernel headers lack the name
  return static_cast<int>(syscall(kEpollPwait2, epoll, events, count, timeout, nullptr, 0L));
}

timespec ToTimespec(Duration d) {
  const int64_t ns = d.count();
  return {.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000};
}

// NodeRuntime::Create turns the exception into a status.
UniqueFd OwnOrThrow(int fd, const char* call) {
  // lint: allow(throw) the released constructor of Loop has no status to return
  if (fd < 0) throw std::system_error(errno, std::generic_category(), call);
  return UniqueFd(fd);
}

}  // namespace

MonoTime ReadMonotonicClock() {
  timespec now;
  CHECK_EQ(clock_gettime(CLOCK_MONOTONIC, &now), 0);
  return {now.tv_sec * 1'000'000'000 + now.tv_nsec};
}

Loop::Loop(const fiber::Scheduler::Options& options, Threads threads)
    : epoll_fd_(OwnOrThrow(epoll_create1(EPOLL_CLOEXEC), "epoll_create1")),
      wake_fd_(OwnOrThrow(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), "eventfd")),
      scheduler_(options, this),
      threads_(threads) {
  CHECK_OK(Watch(wake_fd_.get(), EPOLLIN, wake_watcher_));
  scheduler_.AdvanceTo(ReadMonotonicClock());
}

Loop::~Loop() { DropPosts(); }

void Loop::Run() {
  CHECK(scheduler_.current() == nullptr) << "a fiber cannot run its own loop";
  std::unique_lock<std::mutex> turn(turn_);
  while (!stop_) {
    Poll(turn);
    RunPosts();
    RunFibers();
    if (meter_ != nullptr) meter_->OnTurnEnded();
  }
  stop_ = false;
}

void Loop::Stop() {
  Post([this] { stop_ = true; });
}

void Loop::Post(absl::AnyInvocable<void()> task) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    posts_.push_back(std::move(task));
    if (!std::exchange(asleep_, false)) return;
  }
  // Watched by edges, so nobody needs to read the counter back.
  const uint64_t one = 1;
  CHECK_EQ(write(wake_fd_.get(), &one, sizeof(one)), static_cast<ssize_t>(sizeof(one)));
}

bool Loop::RunHere(absl::FunctionRef<void()> task, absl::FunctionRef<bool()> done) {
  CHECK(threads_ == Threads::kOwnAndCallers);
  const std::unique_lock<std::mutex> turn(turn_, std::try_to_lock);
  if (!turn.owns_lock()) return false;
  {
    // Who has woken the loop comes first, or somebody who never stops calling would keep it.
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!asleep_) return false;
  }
  const MonoTime woken_at = scheduler_.next_deadline();
  scheduler_.AdvanceTo(std::max(scheduler_.now(), ReadMonotonicClock()));
  task();
  while (!done() && scheduler_.ready_count() > 0) scheduler_.RunOne();
  // The loop sleeps until something happens that it knew of.
  if (scheduler_.ready_count() > 0 || scheduler_.next_deadline() < woken_at) Post([] {});
  return true;
}

void Loop::DropPosts() {
  std::vector<absl::AnyInvocable<void()>> dropped;
  const std::lock_guard<std::mutex> lock(mutex_);
  dropped.swap(posts_);
}

absl::Status Loop::Watch(int fd, uint32_t events, Watcher& watcher) {
  return Control(EPOLL_CTL_ADD, fd, events, watcher);
}

absl::Status Loop::Rewatch(int fd, uint32_t events, Watcher& watcher) {
  return Control(EPOLL_CTL_MOD, fd, events, watcher);
}

void Loop::Unwatch(int fd) {
  if (fd >= 0) epoll_ctl(epoll_fd_.get(), EPOLL_CTL_DEL, fd, nullptr);
}

absl::Status Loop::Control(int operation, int fd, uint32_t events, Watcher& watcher) {
  epoll_event event{};
  event.events = events | EPOLLET;
  event.data.ptr = &watcher;
  if (epoll_ctl(epoll_fd_.get(), operation, fd, &event) == 0) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("epoll_ctl: ", std::generic_category().message(errno)));
}

Duration Loop::WaitLimit() {
  if (stop_ || scheduler_.ready_count() > 0) return Duration::zero();
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!posts_.empty()) return Duration::zero();
    asleep_ = true;
  }
  const MonoTime deadline = scheduler_.next_deadline();
  if (deadline == kNoDeadline) return kForever;
  return std::max(deadline - ReadMonotonicClock(), Duration::zero());
}

int Loop::Wait(Duration limit) {
  constexpr auto kCountMax = static_cast<int>(std::tuple_size_v<decltype(events_)>);
  int count = -1;
  if (has_pwait2_) {
    const timespec timeout = limit == kForever ? timespec{} : ToTimespec(limit);
    count = EpollPwait2(epoll_fd_.get(), events_.data(), kCountMax,
                        limit == kForever ? nullptr : &timeout);
    // An older kernel does not know the call (ENOSYS); a container's filter that does not know it
    // forbids it, mostly by EPERM.
    has_pwait2_ = count >= 0 || errno == EINTR;
  }
  if (!has_pwait2_) {
    // Whole milliseconds, rounded up so that no timer is looked at too early.
    constexpr int64_t kLongestMs = 3'600'000;
    const int64_t ms = std::min((limit.count() + 999'999) / 1'000'000, kLongestMs);
    count = epoll_wait(epoll_fd_.get(), events_.data(), kCountMax,
                       limit == kForever ? -1 : static_cast<int>(ms));
  }
  CHECK(count >= 0 || errno == EINTR) << "epoll: " << std::generic_category().message(errno);
  return count;
}

void Loop::LendTurn(std::unique_lock<std::mutex>& turn, Duration limit) {
  const timespec timeout = limit == kForever ? timespec{} : ToTimespec(limit);
  pollfd events{.fd = epoll_fd_.get(), .events = POLLIN, .revents = 0};
  turn.unlock();
  const int count = ppoll(&events, 1, limit == kForever ? nullptr : &timeout, nullptr);
  CHECK(count >= 0 || errno == EINTR) << "ppoll: " << std::generic_category().message(errno);
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    asleep_ = false;
  }
  turn.lock();
}

void Loop::Poll(std::unique_lock<std::mutex>& turn) {
  Duration limit = WaitLimit();
  if (threads_ == Threads::kOwnAndCallers && limit > Duration::zero()) {
    LendTurn(turn, limit);
    limit = Duration::zero();
  }
  const int count = Wait(limit);
  scheduler_.AdvanceTo(std::max(scheduler_.now(), ReadMonotonicClock()));
  for (int i = 0; i < count; ++i) {
    const epoll_event& event = events_[static_cast<size_t>(i)];
    static_cast<Watcher*>(event.data.ptr)->OnEvents(event.events);
  }
}

void Loop::RunPosts() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    asleep_ = false;
    if (posts_.empty()) return;
    running_posts_.swap(posts_);
  }
  for (auto& task : running_posts_) task();
  running_posts_.clear();
}

void Loop::RunFibers() {
  for (int i = 0; i < kResumesPerRound && scheduler_.ready_count() > 0; ++i) {
    scheduler_.RunOne();
    // A fiber that works at length and yields is often the only one that is ready.
    const bool is_clock_due =
        i % kResumesPerLook == kResumesPerLook - 1 || scheduler_.ready_count() == 1;
    if (is_clock_due && ReadMonotonicClock() - scheduler_.now() > kRoundLimit) return;
  }
}

}  // namespace lockstep::net
