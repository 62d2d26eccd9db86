// Forks whenever a thread initializes a function's static variable. If the fork does not wait for
// the initialization, a child that used the variable would hang. The process then exits with 1.
//
//   LD_PRELOAD=libfork_in_statics.so PROGRAM     (the program calls StartForkingInStatics)
#include <cxxabi.h>
#include <dlfcn.h>
#include <execinfo.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <future>
#include <thread>
#include <utility>

namespace {

// A slow machine can only hide a fault.
constexpr std::chrono::milliseconds kForkWait(100);

std::atomic<bool> is_started = false;

bool CanForkNow() {
  std::promise<void> forked;
  const std::future<void> result = forked.get_future();
  std::thread([forked = std::move(forked)]() mutable {
    const pid_t child = fork();
    if (child == 0) _exit(0);
    forked.set_value();
    if (child > 0) waitpid(child, nullptr, 0);
  }).detach();
  return result.wait_for(kForkWait) == std::future_status::ready;
}

[[noreturn]] void ExitWithStack() {
  std::fputs("a fork interrupted the initialization of a static:\n", stderr);
  std::array<void*, 12> frames = {};
  backtrace_symbols_fd(frames.data(), backtrace(frames.data(), frames.size()), STDERR_FILENO);
  _exit(1);
}

}  // namespace

extern "C" [[gnu::visibility("default")]] void StartForkingInStatics() { is_started = true; }

extern "C" int __cxxabiv1::__cxa_guard_acquire(__guard* guard) {
  const auto acquire = reinterpret_cast<int (*)(__guard*)>(dlsym(RTLD_NEXT, "__cxa_guard_acquire"));
  const int must_initialize = acquire(guard);
  if (must_initialize != 0 && is_started && CanForkNow()) ExitWithStack();
  return must_initialize;
}
