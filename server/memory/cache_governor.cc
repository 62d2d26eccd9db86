#include "server/memory/cache_governor.h"

#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <utility>

#include "framework/base/time.h"
#include "framework/fiber/sanitizers.h"

// jemalloc's; null in a program with another allocator.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, size_t*, void*, size_t);

namespace lockstep::server {
namespace {

constexpr Duration kGovernorPauseMin = Milliseconds(10);
constexpr Duration kGovernorPauseMax = Seconds(1);
// About as fast as the kernel hands out new pages.
constexpr uint64_t kGrowthBytesPerMillisecond = uint64_t{2} << 20;
constexpr Duration kExceededLogPause = Seconds(60);

// The rest of the limit absorbs what is allocated between two samples.
uint64_t HighWaterMark(const MemoryPlan& plan) { return plan.limit / 4 * 3; }

// A sanitizer's shadow memory and quarantine are resident too.
#if defined(LOCKSTEP_ADDRESS_SANITIZER) || defined(LOCKSTEP_THREAD_SANITIZER)
constexpr bool kIsSanitized = true;
#else
constexpr bool kIsSanitized = false;
#endif

void ReturnFreePages() {
  if (mallctl != nullptr) {
    mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);  // MALLCTL_ARENAS_ALL
  } else {
#ifdef __GLIBC__
    malloc_trim(0);
#endif
  }
}

}  // namespace

uint64_t ReadResidentBytes() {
  uint64_t mapped = 0;
  uint64_t resident = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident;
  return resident * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

bool IsResidentSizeOurs(const MemoryPlan& plan) { return plan.owns_process && !kIsSanitized; }

uint64_t CacheCapacityFor(const MemoryPlan& plan, uint64_t resident, uint64_t cached) {
  // Below the mark, so that a full cache does not cause a purge at every sample.
  const uint64_t target = HighWaterMark(plan) - plan.limit / 16;
  const uint64_t others = resident - std::min(resident, cached);
  return std::clamp(target - std::min(target, others), plan.block_cache_min(), plan.block_cache());
}

CacheGovernor::CacheGovernor(const MemoryPlan& plan, store::BlockCache& cache,
                             OnExceeded on_exceeded)
    : plan_(plan),
      cache_(cache),
      on_exceeded_(std::move(on_exceeded)),
      thread_(&CacheGovernor::Run, this, stop_.get_future()) {}

CacheGovernor::~CacheGovernor() {
  stop_.set_value();
  thread_.join();
}

uint64_t CacheGovernor::Resize() {
  if (const uint64_t resident = ReadResidentBytes(); resident <= HighWaterMark(plan_)) {
    const uint64_t capacity = CacheCapacityFor(plan_, resident, cache_.used_bytes());
    if (capacity > cache_.capacity()) cache_.SetCapacity(capacity);
    return resident;
  }
  ReturnFreePages();
  cache_.SetCapacity(CacheCapacityFor(plan_, ReadResidentBytes(), cache_.used_bytes()));
  ReturnFreePages();
  return ReadResidentBytes();
}

void CacheGovernor::Run(std::future<void> stopped) {
  auto next_log = std::chrono::steady_clock::now();
  for (Duration pause{0}; stopped.wait_for(pause) == std::future_status::timeout;) {
    const auto began = std::chrono::steady_clock::now();
    const uint64_t resident = Resize();
    if (resident > plan_.limit && began >= next_log) {
      next_log = began + kExceededLogPause;
      on_exceeded_(resident);
    }
    const uint64_t room = HighWaterMark(plan_) - std::min(HighWaterMark(plan_), resident);
    const Duration filled = Milliseconds(static_cast<int64_t>(room / kGrowthBytesPerMillisecond));
    // malloc_trim walks the whole heap under its locks, so it must not run all the time.
    const Duration rest =
        (std::chrono::steady_clock::now() - began) * (mallctl != nullptr ? 0 : 10);
    pause = std::clamp(std::max(filled, rest), kGovernorPauseMin, kGovernorPauseMax);
  }
}

}  // namespace lockstep::server
