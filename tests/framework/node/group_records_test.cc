#include "framework/node/directory/group_records.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "framework/node/config/urls.h"
#include "tests/framework/log/memory_disk.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

TEST(GroupRecords, GroupsSurviveARestartAndARefusedAddition) {
  MemoryDisk disk;
  RunInFiber([&](Fiber& fiber) {
    const std::vector<HostedGroup> groups = {
        {GroupId(2), {NodeId(1), NodeId(7)}, std::string("any\n\0bytes", 10)},
        {GroupId(3), {}, ""}};
    GroupRecords records(disk, "d");
    ASSERT_TRUE(records.Load(fiber).ok());
    EXPECT_TRUE(disk.Contents().empty());
    for (const HostedGroup& group : groups) ASSERT_TRUE(records.Add(fiber, {group}).ok());
    const HostedGroup huge{GroupId(4), {}, std::string(kTwinFileBytesMax, 'x')};
    EXPECT_TRUE(absl::IsResourceExhausted(records.Add(fiber, {huge})));
    GroupRecords again(disk, "d");
    ASSERT_TRUE(again.Load(fiber).ok());
    EXPECT_EQ(again.groups(), groups);
  });
}

TEST(ShiftPorts, LeavesOutWhatHasNoPortAtTheOffset) {
  EXPECT_EQ(
      ShiftPorts({"https://[::1]:2379", "host:65533", "host:65534", "unix://a:5", "host:0"}, 2),
      (std::vector<std::string>{"https://[::1]:2381", "host:65535"}));
}

}  // namespace
}  // namespace lockstep::replica
