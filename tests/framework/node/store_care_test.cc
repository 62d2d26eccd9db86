#include "framework/node/storage/store_care.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

class StoreCareTest : public testing::Test {
 protected:
  StoreCareTest() { bench_.disk.SetContents({{"shard-0/state", "(a directory)"}}); }

  // What looking at a store of that name finds; one that is not here is whole.
  StoreReader Reader() {
    StoreReader reader;
    reader.examine = [this](Fiber&, runtime::Environment&, const std::string& path) {
      ++examined_;
      const auto known = found_.find(path);
      return known == found_.end() ? absl::OkStatus() : known->second;
    };
    return reader;
  }
  StoreCareOptions Options() {
    return {.directory = "shard-0", .store_name = "state", .has_peers = true, .reader = Reader()};
  }
  // Whether the shard is to be opened again.
  bool Mend(StoreCare& care, const absl::Status& store, Duration ran = Duration(0)) {
    bool again = false;
    RunInFiber(
        [&](Fiber& fiber) { again = *care.Mend(fiber, absl::UnknownError("ended"), store, ran); });
    return again;
  }
  bool Did(const std::string& operation) const {
    const auto& operations = bench_.disk.operations;
    return std::find(operations.begin(), operations.end(), operation) != operations.end();
  }
  bool WasSetAside() const { return Did("rename shard-0/state shard-0/state.damaged"); }

  LogBench bench_;
  std::map<std::string, absl::Status> found_;
  int examined_ = 0;
};

TEST_F(StoreCareTest, AStoreWhoseDamageIsProvenIsSetAsideUnderAName) {
  found_["shard-0/state"] = absl::DataLossError("rot");
  StoreCare care(bench_.environment, Options());
  EXPECT_TRUE(Mend(care, absl::DataLossError("rot")));
  EXPECT_TRUE(WasSetAside());
  EXPECT_EQ(examined_, 1);
}

TEST_F(StoreCareTest, WhereNobodyCanLookTheStoreIsBelieved) {
  StoreCareOptions options = Options();
  options.reader = {};
  StoreCare care(bench_.environment, options);
  EXPECT_TRUE(Mend(care, absl::DataLossError("rot")));
  EXPECT_TRUE(WasSetAside());
}

TEST_F(StoreCareTest, DamageThatIsNotFoundIsNone) {
  StoreCare care(bench_.environment, Options());
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(Mend(care, absl::DataLossError("a bit"), Seconds(60)));
  EXPECT_FALSE(WasSetAside());
}

TEST_F(StoreCareTest, DamageThatIsMetAfterEveryStartIsDamageThoughNoChecksumTells) {
  StoreCare care(bench_.environment, Options());
  EXPECT_TRUE(Mend(care, absl::DataLossError("keys out of order")));
  EXPECT_TRUE(Mend(care, absl::DataLossError("keys out of order")));
  EXPECT_FALSE(WasSetAside());
  EXPECT_TRUE(Mend(care, absl::DataLossError("keys out of order")));
  EXPECT_TRUE(WasSetAside());
}

TEST_F(StoreCareTest, WithoutPeersNothingIsSetAside) {
  found_["shard-0/state"] = absl::DataLossError("rot");
  StoreCareOptions options = Options();
  options.has_peers = false;
  StoreCare care(bench_.environment, options);
  EXPECT_FALSE(Mend(care, absl::DataLossError("rot")));
  EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O")));
  EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O")));
  EXPECT_FALSE(Mend(care, absl::UnavailableError("I/O")));
  EXPECT_FALSE(WasSetAside());
}

TEST_F(StoreCareTest, AFullDiskAndADeviceThatFailsAreWaitedForHoweverLong) {
  StoreCare care(bench_.environment, Options());
  for (int i = 0; i < 100; ++i) {
    EXPECT_TRUE(Mend(care, absl::ResourceExhaustedError("full")));
    EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O")));
    EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O")));
  }
  EXPECT_GT(examined_, 0);
  EXPECT_FALSE(WasSetAside());
}

TEST_F(StoreCareTest, ADeviceThatLostAPlaceOfTheStoreIsToldFromOneThatFails) {
  found_["shard-0/state"] = absl::DataLossError("the device does not give back a sector");
  StoreCare care(bench_.environment, Options());
  EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O")));
  EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O")));
  EXPECT_EQ(examined_, 0);
  EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O")));
  EXPECT_TRUE(WasSetAside());
}

TEST_F(StoreCareTest, AGoodRunEndsTheRowOfFailures) {
  found_["shard-0/state"] = absl::DataLossError("a sector");
  StoreCare care(bench_.environment, Options());
  for (int i = 0; i < 20; ++i) {
    EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O"), Seconds(60)));
    EXPECT_TRUE(Mend(care, absl::UnavailableError("I/O")));
  }
  EXPECT_EQ(examined_, 0);
}

TEST_F(StoreCareTest, WhatIsNeitherDamageNorTheDeviceIsForPeople) {
  StoreCare care(bench_.environment, Options());
  EXPECT_FALSE(Mend(care, absl::OkStatus()));
  EXPECT_FALSE(Mend(care, absl::InvalidArgumentError("a format of another version")));
  EXPECT_FALSE(Mend(care, absl::FailedPreconditionError("sealed by other keys")));
  EXPECT_FALSE(WasSetAside());
}

TEST_F(StoreCareTest, AWholeStoreIsNotRemovedForADamagedOne) {
  bench_.disk.SetContents({{"shard-0/state", "new"}, {"shard-0/state.damaged", "old"}});
  found_["shard-0/state"] = absl::DataLossError("rot");
  StoreCare care(bench_.environment, Options());
  EXPECT_TRUE(Mend(care, absl::DataLossError("rot")));
  EXPECT_FALSE(WasSetAside());
  EXPECT_TRUE(Did("remove directory shard-0/state"));
  EXPECT_FALSE(Did("remove directory shard-0/state.damaged"));
}

TEST_F(StoreCareTest, AStoreIsTakenBackSuchThatNoPowerLossLosesIt) {
  bench_.disk.SetContents({{"shard-0/state", "new"}, {"shard-0/state.damaged", "old"}});
  StoreCare care(bench_.environment, Options());
  bench_.disk.hook = [&](const std::string&, const std::string&) {
    const auto contents = bench_.disk.Contents();
    const auto is_old = [&](const char* name) {
      const auto found = contents.find(name);
      return found != contents.end() && found->second == "old";
    };
    EXPECT_TRUE(is_old("shard-0/state") || is_old("shard-0/state.damaged"));
    return absl::OkStatus();
  };
  RunInFiber([&](Fiber& fiber) { EXPECT_TRUE(care.TakeBack(fiber).ok()); });
  EXPECT_EQ(bench_.disk.Contents().at("shard-0/state"), "old");
}

}  // namespace
}  // namespace lockstep::replica
