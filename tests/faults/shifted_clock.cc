// Shifts the wall clock of any process. libfaketime hangs in programs that link jemalloc.
//
//   LD_PRELOAD=libshifted_clock.so SHIFTED_SECONDS=86400 lockstep serve ...
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
extern "C" [[gnu::visibility("default")]] int clock_gettime(clockid_t id, timespec* now) noexcept {
  const auto result = static_cast<int>(syscall(SYS_clock_gettime, id, now));
  const char* const shift = id == CLOCK_REALTIME ? std::getenv("SHIFTED_SECONDS") : nullptr;
  if (result == 0 && shift != nullptr) now->tv_sec += std::strtol(shift, nullptr, 10);
  return result;
}
