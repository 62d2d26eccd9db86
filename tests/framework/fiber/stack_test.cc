#include "framework/fiber/stack.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <vector>

namespace lockstep::fiber {
namespace {

// ci/arm64.sh runs this with pages of 16 and 64 kB too.
TEST(StackPool, UsesWholePagesOfTheSystem) {
  const auto page_bytes = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  StackPool pool(page_bytes + 1);
  EXPECT_EQ(pool.stack_bytes(), 2 * page_bytes);
  const Stack stack = pool.Acquire();
  EXPECT_EQ(reinterpret_cast<uintptr_t>(stack.base) % page_bytes, 0U);
  std::memset(stack.base, 1, pool.stack_bytes());
  pool.Release(stack);
}

TEST(StackPool, ReturnsTheMemoryOfStacksThatStayUnused) {
  StackPool pool(1);
  std::vector<Stack> stacks(1000);
  const auto burst = [&] {
    for (Stack& stack : stacks) {
      stack = pool.Acquire();
      *stack.base = 'x';
    }
    for (const Stack& stack : stacks) pool.Release(stack);
  };
  // A page that was returned reads as zeros.
  const auto kept = [&] {
    return std::ranges::count_if(stacks, [](const Stack& stack) { return *stack.base == 'x'; });
  };
  MonoTime now;
  for (int second = 0; second < 3; ++second) {
    burst();
    now = now + Seconds(1);
    pool.Trim(now);
    EXPECT_EQ(kept(), 1000);
  }
  const Stack used = pool.Acquire();
  pool.Trim(now + Seconds(1));
  EXPECT_EQ(kept(), 257);
  EXPECT_EQ(*used.base, 'x');
  pool.Release(used);
}

}  // namespace
}  // namespace lockstep::fiber
