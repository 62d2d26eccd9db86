#include "framework/fiber/stack.h"

#include <sys/mman.h>
#include <unistd.h>  // lint: allow(file) only for the page size

#include <algorithm>
#include <atomic>

#include "framework/base/check.h"
#include "framework/fiber/sanitizers.h"

#if defined(LOCKSTEP_ADDRESS_SANITIZER)
#include <sanitizer/asan_interface.h>
#endif
#if defined(LOCKSTEP_THREAD_SANITIZER)
#include <sanitizer/tsan_interface.h>
#endif

namespace lockstep::fiber {
namespace {
// Kernels for arm64 have pages of 4, 16 or 64 kB.
size_t PageBytes() { return static_cast<size_t>(sysconf(_SC_PAGESIZE)); }

// A guard page costs two mappings, and Linux gives a process 65,530 by default. A simulation of a
// hundred nodes needs more stacks than that, so those beyond this number have none.
constexpr size_t kGuardedStacksMax = 24'000;
std::atomic<size_t> mapped_stacks = 0;

constexpr Duration kStackTrimPause = Seconds(1);
// Small bursts, and most simulated nodes, then cause no page faults.
constexpr size_t kUntrimmedStacks = 256;
// Each takes a system call on the event loop.
constexpr size_t kStacksPerTrim = 1024;
}  // namespace

StackPool::StackPool(size_t bytes) : stack_bytes_((bytes + PageBytes() - 1) & ~(PageBytes() - 1)) {}

StackPool::~StackPool() {
  CHECK_EQ(in_use_, 0u) << "a scheduler was destroyed before its fibers";
  mapped_stacks -= free_.size();
  for (const Stack& stack : free_) {
    munmap(stack.base - PageBytes(), stack_bytes_ + PageBytes());
#if defined(LOCKSTEP_THREAD_SANITIZER)
    __tsan_destroy_fiber(stack.sanitizer_fiber);
#endif
  }
}

Stack StackPool::Acquire() {
  ++in_use_;
  if (!free_.empty()) {
    const Stack stack = free_.back();
    free_.pop_back();
    unneeded_ = std::min(unneeded_, free_.size());
    trimmed_ = std::min(trimmed_, free_.size());
    return stack;
  }
  void* memory = mmap(nullptr, stack_bytes_ + PageBytes(), PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  CHECK(memory != MAP_FAILED) << "no address space for a fiber stack";
  if (++mapped_stacks <= kGuardedStacksMax) CHECK_EQ(mprotect(memory, PageBytes(), PROT_NONE), 0);
  Stack stack{static_cast<char*>(memory) + PageBytes(), nullptr};
#if defined(LOCKSTEP_THREAD_SANITIZER)
  stack.sanitizer_fiber = __tsan_create_fiber(0);
#endif
  return stack;
}

void StackPool::Release(Stack stack) {
  CHECK_GT(in_use_, 0u);
  --in_use_;
#if defined(LOCKSTEP_ADDRESS_SANITIZER)
  ASAN_UNPOISON_MEMORY_REGION(stack.base, stack_bytes_);
#endif
  free_.push_back(stack);
}

void StackPool::Trim(MonoTime now) {
  if (now < next_trim_) return;
  next_trim_ = now + kStackTrimPause;
  const size_t surplus = unneeded_ - std::min(unneeded_, kUntrimmedStacks);
  // This fails only for locked memory, which is meant to stay.
  for (const size_t end = std::min(surplus, trimmed_ + kStacksPerTrim); trimmed_ < end; ++trimmed_)
    madvise(free_[trimmed_].base, stack_bytes_, MADV_DONTNEED);
  unneeded_ = free_.size();
}

}  // namespace lockstep::fiber
