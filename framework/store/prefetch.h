#ifndef LOCKSTEP_FRAMEWORK_STORE_PREFETCH_H_
#define LOCKSTEP_FRAMEWORK_STORE_PREFETCH_H_

#include <cstddef>
#include <cstdint>

namespace lockstep::store {

// Asks the processor to load `bytes` bytes into its cache, from `offset` bytes behind `base` on.
// Nothing is read, so they need not belong to any object.
inline void Prefetch(const void* base, ptrdiff_t offset, size_t bytes) {
  constexpr size_t kCacheLineBytes = 64;
  const uintptr_t first = reinterpret_cast<uintptr_t>(base) + static_cast<uintptr_t>(offset);
  for (size_t at = 0; at < bytes; at += kCacheLineBytes) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr): pointer arithmetic must stay within an object
    __builtin_prefetch(reinterpret_cast<const void*>(first + at));
    // Keeps the compiler from dropping a loop that has no other effect.
    asm volatile("");
  }
}

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_PREFETCH_H_
