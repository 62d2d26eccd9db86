#include "framework/store/write_overlay.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <random>
#include <string>

namespace lockstep::store {
namespace {

using OverlayModel = std::map<std::string, std::optional<std::string>>;

void ExpectAt(const OverlayModel& model, OverlayModel::const_iterator at,
              const std::optional<WriteOverlay::Change>& found) {
  ASSERT_EQ(found.has_value(), at != model.end());
  if (!found) return;
  EXPECT_EQ(found->key, at->first);
  EXPECT_EQ(found->value, at->second);
}

// Walks are rare, so that the list of latest changes overflows and repeats keys that are sorted.
void ChangeBoth(std::mt19937_64& random, WriteOverlay& overlay, OverlayModel& model) {
  const std::string key = std::to_string(random() % 1000);
  const uint64_t kind = random() % 1000;
  ExpectAt(model, model.find(key), overlay.Find(key));
  if (kind == 0) {
    ExpectAt(model, model.lower_bound(key), overlay.FirstAtOrAfter(key));
  } else if (kind == 1) {
    overlay.DeleteRange(key.substr(0, 1), key);
    model.erase(model.lower_bound(key.substr(0, 1)), model.lower_bound(key));
  } else if (kind < 200) {
    overlay.Delete(key);
    model[key].reset();
  } else {
    overlay.Put(key, model[key].emplace(std::to_string(kind)));
  }
}

TEST(WriteOverlayTest, KeepsTheLastChangeOfEachKeyInBatchesOfAnySize) {
  std::mt19937_64 random(1);
  for (int changes = 0; changes < 1500; changes += 25) {
    ByteArena arena;
    WriteOverlay overlay(arena, "p");
    OverlayModel model;
    for (int i = 0; i < changes; ++i) ChangeBoth(random, overlay, model);
    for (const auto order : {WriteOverlay::Order::kAny, WriteOverlay::Order::kByKey}) {
      OverlayModel written;
      const auto write = [&](const WriteOverlay::Change& change) {
        const auto [at, is_new] = written.emplace(change.key.substr(1), change.value);
        EXPECT_TRUE(is_new);
        EXPECT_TRUE(order == WriteOverlay::Order::kAny || std::next(at) == written.end());
      };
      overlay.ForEach([](const WriteOverlay::Range&) {}, write, order);
      EXPECT_EQ(written, model) << changes;
    }
  }
}

}  // namespace
}  // namespace lockstep::store
