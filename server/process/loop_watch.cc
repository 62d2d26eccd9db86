#include "server/process/loop_watch.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

#include "framework/base/check.h"
#include "framework/replica/crash_report.h"

// Older versions of glibc have the field without this name.
#ifndef sigev_notify_thread_id
#define sigev_notify_thread_id _sigev_un._tid  // NOLINT(readability-identifier-naming)
#endif

namespace lockstep::server {
namespace {

void OnBusySecond(int /*signal*/) {
  const int interrupted_error = errno;
  if (const auto line = replica::NoteBusySecond()) {
    [[maybe_unused]] const ssize_t written =
        write(STDERR_FILENO, line->data(), std::strlen(line->data()));
  }
  errno = interrupted_error;
}

bool IsBusySignalHandledBy(void (*handler)(int)) {
  struct sigaction current {};
  CHECK_EQ(sigaction(SIGVTALRM, nullptr, &current), 0);
  return current.sa_handler == handler;
}

}  // namespace

void LoopWatch::TakeSignal() {
  if (!IsBusySignalHandledBy(SIG_DFL)) return;
  struct sigaction action {};
  action.sa_handler = OnBusySecond;
  action.sa_flags = SA_RESTART | SA_ONSTACK;
  CHECK_EQ(sigaction(SIGVTALRM, &action, nullptr), 0);
}

LoopWatch::LoopWatch() {
  if (!IsBusySignalHandledBy(OnBusySecond)) return;
  sigevent event{};
  event.sigev_notify = SIGEV_THREAD_ID;
  event.sigev_signo = SIGVTALRM;
  // glibc has gettid only from 2.30 on.
  event.sigev_notify_thread_id = static_cast<pid_t>(syscall(SYS_gettid));
  timer_t timer{};
  if (timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer) != 0) return;
  timer_ = timer;
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGVTALRM);
  CHECK_EQ(pthread_sigmask(SIG_UNBLOCK, &signals, nullptr), 0);
  const itimerspec each_second{{1, 0}, {1, 0}};
  CHECK_EQ(timer_settime(timer, 0, &each_second, nullptr), 0);
}

LoopWatch::~LoopWatch() {
  if (timer_) timer_delete(*timer_);
}

}  // namespace lockstep::server
