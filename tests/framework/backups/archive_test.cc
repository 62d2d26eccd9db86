// Schedules and retention.
#include "framework/backups/archive.h"

#include <gtest/gtest.h>

#include "framework/backups/schedule.h"
#include "framework/base/status_macros.h"
#include "sim/backups/backup_bucket.h"
#include "tests/framework/fiber/run_in_fiber.h"

namespace lockstep::backups {
namespace {

WallTime AtHour(int64_t hour) { return WallTime() + Seconds(3600 * hour); }

TEST(Schedule, IsDueOncePerPeriodAndAfterAClockWentBack) {
  const Schedule nightly = ParseSchedule("nightly", "every=24h:offset=3h").value();
  EXPECT_FALSE(nightly.IsDue(AtHour(27), AtHour(50)));
  EXPECT_TRUE(nightly.IsDue(AtHour(50), AtHour(51)));
  EXPECT_TRUE(nightly.IsDue(AtHour(5000), AtHour(51)));
}

TEST(Schedule, RefusesBadNamesAndSettings) {
  for (const char* const settings :
       {"", "every=0", "every=-1h", "every=1d", "every=inf", "every=1500ms", "every=1h:keep=0",
        "every=1h:offset=1h", "every=1h:every=2h", "every=1h:target=/srv", "every=1h:kep=3"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(ParseSchedule("a", settings).status())) << settings;
  }
  for (const char* const name : {"", "../a", "a_b", "-a"})
    EXPECT_FALSE(ParseSchedule(name, "every=1h").ok()) << name;
}

absl::Status WriteEmptyBackup(Fiber& fiber, const replica::BackupOutput& output) {
  replica::BackupManifest manifest;
  manifest.groups.push_back({GroupId(1), std::nullopt});
  replica::BackupWriter writer(output);
  RETURN_IF_ERROR(writer.Begin(fiber, manifest));
  return writer.Finish(fiber);
}

struct MemoryReceipts final : Receipts {
  absl::StatusOr<std::set<std::string>> Find(Fiber&, const std::set<std::string>& wanted) override {
    std::set<std::string> found;
    std::ranges::set_intersection(stored, wanted, std::inserter(found, found.end()));
    return found;
  }
  absl::Status Set(Fiber&, const std::string& receipt, bool is_stored) override {
    if (!is_writable) return absl::FailedPreconditionError("not agreed");
    stored.erase(receipt);
    if (is_stored) stored.insert(receipt);
    return absl::OkStatus();
  }

  std::set<std::string> stored;
  bool is_writable = true;
};

class ArchiveTest : public testing::Test, public runtime::Random {
 protected:
  uint64_t Draw(std::string_view) override { return bucket_.random.Next(); }
  void TearDown() override { EXPECT_EQ(bucket_.violation, ""); }

  absl::Status Rotate(Fiber& fiber, uint64_t cluster, const Fingerprints& owner, int hour) {
    const auto target = bucket_.Connect(cluster);
    Archive archive(*target, receipts_[cluster], "hourly", owner, key_);
    RETURN_IF_ERROR(archive.Load(fiber));
    RETURN_IF_ERROR(archive.Add(fiber, AtHour(hour), *this, WriteEmptyBackup));
    return archive.Prune(fiber, bucket_.keep);
  }
  void RotateAt(uint64_t cluster, const Fingerprints& owner, const std::vector<int>& hours) {
    RunInFiber([&](Fiber& fiber) {
      for (const int hour : hours) EXPECT_EQ(Rotate(fiber, cluster, owner, hour), absl::OkStatus());
    });
  }
  std::vector<int64_t> Hours() const {
    std::vector<int64_t> hours;
    for (const auto& [file, content] : bucket_.files) {
      if (const auto name = BackupName::Parse(file)) hours.push_back(name->time.ns / AtHour(1).ns);
    }
    return hours;
  }

  sim::BackupBucket bucket_{.keep = 2};
  std::map<uint64_t, MemoryReceipts> receipts_;  // by cluster
  Key key_;
};

TEST_F(ArchiveTest, KeepsTheLastWrittenWhateverTheClockSaid) {
  RotateAt(1, {1, {1}}, {900, 901, 3, 4});
  EXPECT_EQ(Hours(), (std::vector<int64_t>{3, 4}));
  EXPECT_EQ(bucket_.files.size(), 4u);
}

TEST_F(ArchiveTest, RefusesToCountPastAStrayFile) {
  RotateAt(1, {1, {1}}, {1, 2});
  bucket_.files[BackupName{"hourly", AtHour(0), UINT64_MAX, 7, 7}.ToString()];
  RunInFiber([&](Fiber& fiber) {
    EXPECT_TRUE(absl::IsFailedPrecondition(Rotate(fiber, 1, {1, {1}}, 3)));
  });
  EXPECT_EQ(Hours(), (std::vector<int64_t>{0, 1, 2}));
}

TEST_F(ArchiveTest, ASeriesOutlivesAllOfItsFirstMembers) {
  receipts_[1].is_writable = false;
  RotateAt(1, {1, {1, 2}}, {1, 2});
  RotateAt(1, {3, {2, 3}}, {3});
  RotateAt(1, {4, {3, 4}}, {4});
  EXPECT_EQ(Hours(), (std::vector<int64_t>{3, 4}));
}

TEST_F(ArchiveTest, LeavesTheBackupsOfAnotherCluster) {
  RotateAt(1, {1, {1, 2}}, {1, 2});
  RotateAt(2, {3, {3, 4}}, {3, 4, 5});
  EXPECT_EQ(Hours(), (std::vector<int64_t>{1, 2, 4, 5}));
}

TEST_F(ArchiveTest, AllMembersAreReplacedBetweenTwoBackups) {
  receipts_[1].is_writable = false;
  RotateAt(1, {1, {1, 2}}, {1, 2});
  receipts_[1].is_writable = true;
  RotateAt(1, {3, {3, 4}, {1, 2}}, {3});
  RotateAt(1, {5, {5, 6}}, {4, 5});
  EXPECT_EQ(Hours(), (std::vector<int64_t>{4, 5}));
  EXPECT_EQ(receipts_[1].stored.size(), 2u);
}

TEST_F(ArchiveTest, ACopyOfTheDisksLeavesAllThatTheOriginalKeeps) {
  RotateAt(1, {1, {1, 2}}, {1, 2});
  receipts_[2] = receipts_[1];
  RotateAt(1, {1, {1, 2}}, {3});
  RotateAt(2, {2, {1, 2}}, {4, 5, 6});
  EXPECT_EQ(Hours(), (std::vector<int64_t>{2, 3, 5, 6}));
  RotateAt(1, {1, {1, 2}}, {7, 8});
  EXPECT_EQ(Hours(), (std::vector<int64_t>{5, 6, 7, 8}));
}

TEST_F(ArchiveTest, ARestoredClusterDoesNotUseTheReceiptsInItsBackup) {
  RotateAt(1, {1, {1}, {}, ClusterId(1)}, {1, 2});
  receipts_[2] = receipts_[1];
  RotateAt(2, {2, {2}, {}, ClusterId(2)}, {3, 4, 5});
  EXPECT_EQ(Hours(), (std::vector<int64_t>{1, 2, 4, 5}));
}

TEST_F(ArchiveTest, EachKeyKeepsItsBackups) {
  for (const bool has_receipts : {false, true}) {
    receipts_[1].is_writable = has_receipts;
    bucket_.files.clear();
    key_.reset();
    RotateAt(1, {1, {1}}, {1, 2});
    key_.emplace(std::string(crypto::kKeyBytes, 'a'));
    RotateAt(1, {1, {1}}, {3, 4, 5});
    key_.emplace(std::string(crypto::kKeyBytes, 'b'));
    RotateAt(1, {1, {1}}, {6, 7, 8});
    EXPECT_EQ(Hours(), (std::vector<int64_t>{1, 2, 4, 5, 7, 8}));
  }
}

TEST_F(ArchiveTest, ThreeLeadersThatCrashLoseNothingOnAFaultyTarget) {
  bucket_.fault_percent = 4;
  RunInFiber([&](Fiber& fiber) {
    for (int hour = 0; hour < 300; ++hour) {
      fiber::Scope leaders(fiber.scheduler());
      for (uint64_t self = 1; self <= 3; ++self) {
        leaders.Spawn("leader", [&, self](Fiber& own) {
          for (;;) Rotate(own, 1, {self, {1, 2, 3}}, hour).IgnoreError();
        });
      }
      fiber.SleepFor(Milliseconds(static_cast<int64_t>(Below("crash", 3000))));
    }
  });
  EXPECT_GT(bucket_.verified, 200u);
  bucket_.fault_percent = 0;
  RotateAt(1, {1, {1, 2, 3}}, {399, 400, 401});
  EXPECT_EQ(Hours(), (std::vector<int64_t>{400, 401}));
}

TEST_F(ArchiveTest, TheOracleNoticesTheLossOfAVerifiedBackup) {
  RotateAt(1, {1, {1}}, {1, 2});
  const std::string oldest = bucket_.files.begin()->first;
  RunInFiber([&](Fiber& fiber) { EXPECT_TRUE(bucket_.Connect(1)->Remove(fiber, oldest).ok()); });
  EXPECT_NE(std::exchange(bucket_.violation, ""), "");
}

}  // namespace
}  // namespace lockstep::backups
