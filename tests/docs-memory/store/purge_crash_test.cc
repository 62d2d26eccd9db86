// A purge on a simulated disk, whose tables are not compressed and can be searched.
#include <gtest/gtest.h>

#include <string>

#include "tests/docs-memory/store/device.h"

namespace lockstep::docs {
namespace {

constexpr char kPurgedText[] = "zzq8xk3vw9plm";

class PurgingDevice final {
 public:
  PurgingDevice() {
    Start(
        [](Fiber& fiber, Store& store) {
          Collection c(store, "c");
          CHECK_OK(c.CreateIndex(fiber, Document{{"t", 1}}));
          CHECK_OK(c.InsertOne(fiber, {{"_id", 1}, {"t", "kept"}}).status());
          CHECK_OK(c.InsertOne(fiber, {{"_id", 2}, {"t", kPurgedText}}).status());
          CHECK_OK(store.Close(fiber));
        },
        Seconds(1));
  }

  // Opens the store and runs `body`. The power fails after `time`.
  void Start(const Device::Body& body, Duration time) {
    universe.Boot(1, [&](Fiber& fiber, runtime::Environment& environment) {
      const auto rows = OpenRewritableRows(fiber, environment, universe.node(1), "rows");
      if (!rows.ok()) return;
      const auto store = Store::Open(fiber, environment, **rows, {});
      if (store.ok()) body(fiber, **store);
    });
    universe.world.RunFor(time);
    universe.node(1).PowerLoss();
    universe.world.RunFor(Milliseconds(1));
  }

  bool HasText() { return HasTextIn("rows/db") || HasTextIn("docs/log"); }

  sim::CalmUniverse universe{1};

 private:
  bool HasTextIn(const std::string& directory) {
    const std::vector<std::string> names = universe.node(1).disk().List(directory).value();
    return std::ranges::any_of(names, [&](const std::string& name) {
      const sim::InodeRef file = universe.node(1).disk().Find(directory + "/" + name);
      std::string bytes(file->image.size(), '\0');
      bytes.resize(file->image.Read(0, absl::MakeSpan(bytes.data(), bytes.size())));
      return bytes.find(kPurgedText) != std::string::npos;
    });
  }
};

TEST(Purge, IsUndoneOrFinishedAfterAPowerLossAtAnyStep) {
  int finished_by_open = 0;
  bool is_acknowledged = false;
  for (int64_t us = 0; !is_acknowledged; us += 200) {
    ASSERT_LT(us, 200'000);
    PurgingDevice device;
    device.Start(
        [&](Fiber& fiber, Store& store) {
          is_acknowledged = Collection(store, "c").Purge(fiber, Value(2)).ok();
        },
        Microseconds(us));
    const bool had_text = device.HasText();
    EXPECT_FALSE(is_acknowledged && had_text);
    std::string ids;
    device.Start(
        [&](Fiber& fiber, Store& store) {
          EXPECT_EQ(VerifyStore(fiber, *store.state()), absl::OkStatus());
          ids = IdsOf(fiber, store, "{}");
        },
        Seconds(1));
    ASSERT_EQ(ids, device.HasText() ? "1 2" : "1") << us;
    finished_by_open += had_text && ids == "1" ? 1 : 0;
  }
  EXPECT_GT(finished_by_open, 3);
}

TEST(Purge, FailsOnAFullDiskAndFinishesLater) {
  PurgingDevice device;
  device.universe.node(1).disk().set_capacity(uint64_t{1} << 19);
  absl::Status purged;
  device.Start(
      [&](Fiber& fiber, Store& store) {
        purged = Collection(store, "c").Purge(fiber, Value(2)).status();
        EXPECT_EQ(IdsOf(fiber, store, "{}"), "1");
        device.universe.node(1).disk().set_capacity(uint64_t{1} << 30);
        fiber.SleepFor(Seconds(62));
      },
      Seconds(63));
  EXPECT_TRUE(absl::IsResourceExhausted(purged)) << purged;
  EXPECT_FALSE(device.HasText());
}

TEST(Purge, AnOlderViewReadsTablesThatItHadNotOpened) {
  PurgingDevice device;
  absl::Status verified = absl::UnknownError("not run");
  device.Start(
      [&](Fiber& fiber, Store& store) {
        Collection c(store, "c");
        for (int id = 10; id < 25; ++id) {  // more tables than RocksDB keeps open
          CHECK_OK(c.InsertOne(fiber, {{"_id", id}}).status());
          CHECK_OK(store.RenewLog(fiber));
        }
        const ReadStateRef older = store.state();
        CHECK_OK(c.Purge(fiber, Value(2)).status());
        EXPECT_FALSE(device.HasText());
        verified = VerifyStore(fiber, *older);
      },
      Seconds(5));
  EXPECT_EQ(verified, absl::OkStatus());
}

}  // namespace
}  // namespace lockstep::docs
