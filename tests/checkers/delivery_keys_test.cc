#include "checkers/delivery_keys.h"

#include <gtest/gtest.h>

namespace lockstep::checkers {
namespace {

bool AcceptsAfterRestore(uint64_t message, const std::string& key, uint64_t token,
                         bool is_held = false) {
  DeliveryKeys keys;
  keys.OnAttempt(1, "a-1", 5);
  keys.set_held(is_held);
  keys.OnAttempt(message, key, token);
  return keys.CheckRestored(message).ok();
}

TEST(DeliveryKeys, FindsEachFaultOfARestore) {
  EXPECT_TRUE(AcceptsAfterRestore(2, "b-1", 6));
  EXPECT_FALSE(AcceptsAfterRestore(2, "a-1", 6));
  EXPECT_FALSE(AcceptsAfterRestore(2, "a-2", 6));
  EXPECT_FALSE(AcceptsAfterRestore(1, "b-1", 6));
  EXPECT_FALSE(AcceptsAfterRestore(2, "b-1", 4));
  EXPECT_FALSE(AcceptsAfterRestore(2, "b-1", 6, /*is_held=*/true));
}

}  // namespace
}  // namespace lockstep::checkers
