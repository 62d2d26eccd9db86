// Logs in a directory of their own, on real files.
#include "server/directory/log_place.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/match.h"
#include "framework/log/log_names.h"

namespace lockstep::server {
namespace {

namespace files = std::filesystem;

class LogPlaceTest : public testing::Test {
 protected:
  LogPlaceTest()
      : root_(files::path(testing::TempDir()) /
              testing::UnitTest::GetInstance()->current_test_info()->name()) {
    files::remove_all(root_);
    files::create_directories(data());
  }
  ~LogPlaceTest() override { files::remove_all(root_); }

  files::path data() const { return root_ / "data"; }
  files::path log() const { return data() / "shard-0" / "log"; }
  std::string At(const char* name) const { return (root_ / name).string(); }

  absl::Status Place(const std::string& wal_dir, uint32_t shards = 1) {
    return PlaceLogsBlocking(data().string(), wal_dir, shards).status();
  }
  // What a node leaves behind.
  void Run() {
    for (const char* name : {"IDENTITY", "STARTS"}) std::ofstream(data() / "shard-0" / name) << "x";
    files::create_directories(log());
    std::ofstream(log() / replica::SegmentName(1)) << "x";
  }
  static bool Says(const absl::Status& status, const std::string& words) {
    return absl::IsFailedPrecondition(status) && absl::StrContains(status.message(), words);
  }

  const files::path root_;
};

TEST_F(LogPlaceTest, TheDataDirectorySaysWhereTheLogIs) {
  ASSERT_TRUE(Place(At("wal"), 2).ok());
  Run();
  EXPECT_TRUE(files::exists(root_ / "wal" / "shard-0" / replica::SegmentName(1)));
  EXPECT_EQ(files::read_symlink(data() / "shard-1" / "log"), root_ / "wal" / "shard-1");
  EXPECT_TRUE(Place(At("wal"), 2).ok());
  EXPECT_TRUE(Place("", 2).ok()) << "a start without the flag finds it";
  EXPECT_TRUE(files::exists(log() / replica::SegmentName(1)));
}

TEST_F(LogPlaceTest, WithoutTheFlagNothingIsMade) {
  const auto logs = PlaceLogsBlocking(data().string(), "", 1);
  ASSERT_TRUE(logs.ok()) << logs.status();
  EXPECT_TRUE(logs->locks.empty());
  EXPECT_TRUE(files::is_empty(data()));
  EXPECT_TRUE(absl::IsInvalidArgument(Place(data().string() + "/.")));
}

// As of a node whose release did not know the flag.
TEST_F(LogPlaceTest, ALogStaysUntilItIsMoved) {
  files::create_directories(data() / "shard-0");
  Run();
  const auto logs = PlaceLogsBlocking(data().string(), At("wal"), 1);
  ASSERT_TRUE(logs.ok()) << logs.status();
  EXPECT_TRUE(absl::EndsWith(logs->advice, "mv -T " + log().string() + " " + At("wal/shard-0")))
      << logs->advice;
  EXPECT_FALSE(files::is_symlink(log()));
  files::create_directories(At("wal"));
  EXPECT_TRUE(CheckLogsBlocking(data().string(), 1).ok());
  files::rename(log(), At("wal/shard-0"));
  EXPECT_TRUE(Says(Place(""), "which is not there")) << "the flag was forgotten";
  EXPECT_TRUE(Says(CheckLogsBlocking(data().string(), 1), "which is not there"));
  EXPECT_TRUE(Place(At("wal")).ok());
  files::rename(At("wal"), At("other"));
  EXPECT_TRUE(Place(At("other")).ok());
  EXPECT_TRUE(files::exists(log() / replica::SegmentName(1)));
}

TEST_F(LogPlaceTest, NoLogIsBegunInPlaceOfAMissingOne) {
  ASSERT_TRUE(Place(At("wal")).ok());
  Run();
  files::rename(At("wal"), At("unmounted"));
  for (const std::string& flag : {std::string(), At("wal")}) {
    EXPECT_TRUE(Says(Place(flag), "which is not there: mount its disk")) << Place(flag);
  }
  EXPECT_TRUE(Says(Place(At("third")), "is neither in")) << Place(At("third"));
  EXPECT_FALSE(files::exists(At("third")));
  files::remove(log());
  EXPECT_TRUE(Says(Place(At("third")), "is neither in")) << Place(At("third"));
  EXPECT_TRUE(Place(At("unmounted")).ok());
}

TEST_F(LogPlaceTest, AnotherNodesLogIsLeftAlone) {
  ASSERT_TRUE(Place(At("wal")).ok());
  Run();
  const auto held = PlaceLogsBlocking(data().string(), "", 1);
  ASSERT_TRUE(held.ok()) << held.status();
  EXPECT_TRUE(Says(Place(""), "in use by another process")) << "of a copy of the data directory";
  files::create_directories(At("new"));
  const absl::Status of_new = PlaceLogsBlocking(At("new"), At("wal"), 1).status();
  EXPECT_TRUE(Says(of_new, "has the log of a node with another --data-dir")) << of_new;
  files::create_directories(At("copy"));
  files::copy(At("wal/shard-0"), At("copy/shard-0"));
  EXPECT_TRUE(Says(Place(At("copy")), "too: remove what is not this node's, or old"));
}

TEST_F(LogPlaceTest, ACopyOfTheDataDirectoryDoesNotUseTheOriginalsLog) {
  ASSERT_TRUE(Place(At("wal")).ok());
  Run();
  const auto copy = [&](const std::string& from, const char* to) {
    files::copy(from, At(to), files::copy_options::recursive | files::copy_options::copy_symlinks);
  };
  const auto place = [&](const char* directory, const std::string& wal_dir) {
    return PlaceLogsBlocking(At(directory), wal_dir, 1).status();
  };
  copy(data(), "copy");
  for (const std::string& flag : {std::string(), At("wal"), At("empty")}) {
    EXPECT_TRUE(Says(place("copy", flag), "belongs to the node in " + data().string())) << flag;
  }
  copy(At("wal"), "own");
  EXPECT_TRUE(place("copy", At("own")).ok());
  EXPECT_EQ(files::read_symlink(At("copy/shard-0/log")), At("own/shard-0"));
  EXPECT_TRUE(Place("").ok());
  files::rename(data(), At("moved"));
  EXPECT_TRUE(place("moved", "").ok());
  copy(At("moved"), "data");
  EXPECT_TRUE(Says(Place(""), "belongs to the node in " + At("moved")));
}

}  // namespace
}  // namespace lockstep::server
