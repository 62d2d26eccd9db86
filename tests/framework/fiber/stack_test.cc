#include "framework/fiber/stack.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdint>
#include <cstring>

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

}  // namespace
}  // namespace lockstep::fiber
