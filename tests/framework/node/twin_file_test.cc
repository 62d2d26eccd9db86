#include "framework/node/directory/twin_file.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/framework/log/memory_disk.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

TEST(TwinFile, OneOfTwoDamagedFilesIsEnough) {
  MemoryDisk disk;
  RunInFiber([&](Fiber& fiber) {
    TwinFile file(disk, "d/NAME");
    EXPECT_TRUE(absl::IsNotFound(file.Read(fiber).status()));
    ASSERT_TRUE(file.Write(fiber, "some words").ok());
    const auto whole = disk.Contents();
    ASSERT_EQ(whole.size(), 2u);
    for (const auto& [path, bytes] : whole) {
      for (size_t at = 0; at < bytes.size(); ++at) {
        auto damaged = whole;
        damaged[path][at] = static_cast<char>(bytes[at] ^ 1);
        disk.SetContents(damaged);
        TwinFile again(disk, "d/NAME");
        EXPECT_EQ(*again.Read(fiber), "some words") << path << " " << at;
        EXPECT_TRUE(absl::IsDataLoss(again.Check(fiber)));
        // Whoever runs knows what was there.
        EXPECT_EQ(*file.Mend(fiber), 1);
        EXPECT_EQ(disk.Contents(), whole);
        EXPECT_EQ(*file.Mend(fiber), 0);
      }
    }
  });
}

TEST(TwinFile, BothAreWrittenAgainFromMemory) {
  MemoryDisk disk;
  RunInFiber([&](Fiber& fiber) {
    TwinFile file(disk, "d/NAME");
    ASSERT_TRUE(file.Write(fiber, "some words").ok());
    const auto whole = disk.Contents();
    disk.SetContents({{"d/NAME", "x"}, {"d/NAME.copy", ""}});
    EXPECT_TRUE(absl::IsDataLoss(TwinFile(disk, "d/NAME").Read(fiber).status()));
    EXPECT_EQ(*file.Mend(fiber), 2);
    disk.LosePower();
    EXPECT_EQ(disk.Contents(), whole);
  });
}

TEST(TwinFile, PowerLossAtAnyStepLeavesTheOldOrTheNew) {
  for (size_t last = 0;; ++last) {
    MemoryDisk disk;
    bool is_done = false;
    RunInFiber([&](Fiber& fiber) {
      ASSERT_TRUE(TwinFile(disk, "d/NAME").Write(fiber, "old").ok());
      disk.operations.clear();
      disk.hook = [&](const std::string&, const std::string&) {
        return disk.operations.size() > last ? absl::UnavailableError("no power")
                                             : absl::OkStatus();
      };
      is_done = TwinFile(disk, "d/NAME").Write(fiber, "new").ok();
      disk.LosePower();
      disk.hook = nullptr;
      const std::string found = TwinFile(disk, "d/NAME").Read(fiber).value_or("nothing");
      EXPECT_TRUE(found == "new" || (found == "old" && !is_done)) << last << ": " << found;
    });
    if (is_done) break;
  }
}

}  // namespace
}  // namespace lockstep::replica
