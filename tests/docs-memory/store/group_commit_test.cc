#include "docs-memory/store/group_commit.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <utility>

namespace lockstep::docs {
namespace {

// Writers and a disk that do nothing until the test says so.
class GroupCommitTest : public testing::Test {
 protected:
  WriteRequestRef Add() {
    auto request = std::make_shared<WriteRequest>();
    writes.Add(request);
    return request;
  }
  // Makes a group of all that wait.
  void LaunchAll(uint64_t write) {
    WriteGroup group;
    while (WriteRequestRef request = writes.Take()) group.requests.push_back(std::move(request));
    group.write = raft::WriteId(write);
    writes.Launch(std::move(group));
  }
  // Runs the body until it waits for something.
  void Start(std::function<void(Fiber&)> body) {
    fibers.Spawn("test", std::move(body));
    scheduler.RunReady();
  }

  std::string released;  // numbers of the groups' writes
  GroupCommit writes{[this](const WriteGroup& group) {
    released += std::to_string(group.write.value()) + ' ';
    for (const WriteRequestRef& request : group.requests) request->done.Set();
  }};
  fiber::Scheduler scheduler;
  fiber::Scope fibers{scheduler};
};

TEST_F(GroupCommitTest, ReleasesGroupsInOrderOnceTheDiskHasThem) {
  const WriteRequestRef first = Add();
  LaunchAll(1);
  const WriteRequestRef second = Add();
  LaunchAll(2);
  EXPECT_EQ(released, "");
  writes.OnDurable(raft::WriteId(1));
  EXPECT_TRUE(first->done.is_set());
  EXPECT_FALSE(second->done.is_set());
  Add();
  LaunchAll(3);
  writes.OnDurable(raft::WriteId(3));
  EXPECT_EQ(released, "1 2 3 ");
}

TEST_F(GroupCommitTest, ReleasesAtOnceWhatWroteNothing) {
  writes.OnDurable(raft::WriteId(1));
  Add();
  LaunchAll(1);
  EXPECT_EQ(released, "1 ");
}

TEST_F(GroupCommitTest, WriterWaitsForRequestsAndForRoomInFlight) {
  uint64_t write = 0;
  Start([&](Fiber& fiber) {
    while (writes.AwaitWork(fiber)) LaunchAll(++write);
  });
  EXPECT_EQ(write, 0u);
  for (int i = 0; i < 100; ++i) {
    Add();
    scheduler.RunReady();
  }
  EXPECT_EQ(write, 64u) << "so many may wait for the disk";
  writes.OnDurable(raft::WriteId(1));
  scheduler.RunReady();
  EXPECT_EQ(write, 65u);
  EXPECT_EQ(writes.queued(), 0u) << "it took all that had gathered";
}

TEST_F(GroupCommitTest, FailureReachesWhoeverWaits) {
  const WriteRequestRef in_flight = Add();
  LaunchAll(1);
  const WriteRequestRef taken = Add();
  WriteGroup group;
  group.requests.push_back(writes.Take());
  const WriteRequestRef queued = Add();
  absl::Status durable;
  Start([&](Fiber& fiber) { durable = writes.AwaitDurable(fiber, raft::WriteId(1)); });

  writes.Fail(absl::DataLossError("the disk"));
  writes.Fail(absl::InternalError("what came of it"));
  EXPECT_FALSE(taken->done.is_set()) << "the writer still works on it";
  writes.Launch(std::move(group));
  writes.OnDurable(raft::WriteId(1));
  scheduler.RunReady();
  for (const WriteRequestRef& request : {in_flight, taken, queued}) {
    EXPECT_TRUE(request->done.is_set());
    EXPECT_EQ(request->status, absl::DataLossError("the disk"));
  }
  EXPECT_EQ(durable, absl::DataLossError("the disk"));
  EXPECT_EQ(released, "");
}

TEST_F(GroupCommitTest, IsIdleOnceEverythingWasReleased) {
  fiber::Event has_read;  // what the writer needs for its group
  Start([&](Fiber& fiber) {
    ASSERT_TRUE(writes.AwaitWork(fiber));
    WriteGroup group;
    group.requests.push_back(writes.Take());
    group.write = raft::WriteId(1);
    has_read.Wait(fiber);
    writes.Launch(std::move(group));
  });
  Add();
  scheduler.RunReady();
  bool idle = false;
  Start([&](Fiber& fiber) {
    EXPECT_TRUE(writes.AwaitIdle(fiber).ok());
    idle = true;
  });
  EXPECT_FALSE(idle) << "the writer works on a group";
  has_read.Set();
  scheduler.RunReady();
  EXPECT_FALSE(idle) << "the disk does not have it";
  writes.OnDurable(raft::WriteId(1));
  scheduler.RunReady();
  EXPECT_TRUE(idle);
}

}  // namespace
}  // namespace lockstep::docs
