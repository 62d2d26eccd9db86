#include "framework/node/shard.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/mutant_on.h"
#include "framework/node/group_client.h"
#include "framework/node/mutants.h"
#include "framework/store/memory_store.h"
#include "tests/framework/edge/memory_network.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/text_machine.h"

namespace lockstep::replica {
namespace {

// Between two shards on one scheduler.
class DirectMailbox final : public runtime::Mailbox {
 public:
  void Post(ShardId /*to*/, absl::AnyInvocable<void()> deliver) override { deliver(); }
  uint32_t shard_count() const override { return 2; }
};

// Shards of nodes that share a clock and a network in memory.
class ShardTest : public testing::Test, protected runtime::Clock, protected runtime::Random {
 protected:
  struct Node final {
    Node(ShardTest& test, uint64_t number)
        : environment{NodeId(number), ShardId(0), test.scheduler_, test,          test,
                      test.network_,  disk,       test.forbidden_, test.mailbox_, test.forbidden_,
                      test.trace_} {}

    MemoryDisk disk;
    store::MemoryStore store;
    runtime::Environment environment;
    std::unique_ptr<Shard> shard;
    absl::Status ended;
    std::unique_ptr<fiber::Scope> fibers;  // last: its fibers use all of the above
  };

  // That many nodes with these groups, each of which all nodes have.
  void Start(uint64_t nodes, const std::vector<GroupId>& groups) {
    std::vector<Member> members(nodes);
    for (uint64_t i = 0; i < nodes; ++i) {
      members[i].id = NodeId(i + 1);
      members[i].peers = {absl::StrCat("node", i + 1, ":1")};
      nodes_.push_back(std::make_unique<Node>(*this, i + 1));
    }
    members_ = std::make_shared<const MemberList>(InitialList(members));
    for (auto& node : nodes_) Boot(*node, groups);
  }
  // Opens what the node's disk has.
  void Boot(Node& node, const std::vector<GroupId>& groups) {
    const NodeId self = node.environment.node;
    ShardOptions options;
    options.cluster = ClusterId(7);
    options.listen = options.advertised = members_->Find(self)->peers[0];
    options.members = members_;
    options.groups = groups;
    options.directory = "shard";
    options.directory_id = 10 + self.value();
    node.fibers = std::make_unique<fiber::Scope>(scheduler_);
    node.fibers->Spawn("node", [this, &node, options, groups](Fiber& fiber) {
      auto opened = Shard::Open(fiber, node.environment, node.store, options);
      node.ended = opened.status();
      if (!opened.ok()) return;
      node.shard = *std::move(opened);
      for (const GroupId group : groups) {
        ReplicaOptions of_group;
        of_group.group = group;
        of_group.raft.heartbeat_ticks = 3;
        of_group.raft.election_ticks = 20;
        of_group.log_bytes_retained = log_bytes_retained_;
        of_group.members = *members_;
        for (const Member& member : members_->members)
          of_group.bootstrap.voters.push_back(member.id);
        CHECK_OK(node.shard->AddGroup(fiber, of_group, std::make_unique<TextMachine>()).status());
      }
      node.ended = node.shard->Run(fiber);
    });
    scheduler_.RunReady();
  }
  void Kill(Node& node) {
    node.fibers.reset();
    node.shard.reset();
  }
  void TearDown() override {
    for (auto& node : nodes_) Kill(*node);
  }

  template <typename Work>
  auto Run(Work work) {
    std::optional<std::invoke_result_t<Work&, Fiber&>> result;
    fiber::Scope scope(scheduler_);
    scope.Spawn("test", [&](Fiber& fiber) { result = work(fiber); });
    for (scheduler_.RunReady(); !result.has_value(); scheduler_.RunReady()) {
      scheduler_.AdvanceTo(scheduler_.next_deadline());
    }
    return *std::move(result);
  }
  absl::StatusOr<std::string> Propose(Node& node, GroupId group, const std::string& command) {
    return Run([&](Fiber& fiber) {
      return node.shard->group(group)->Propose(fiber, command, fiber.now() + Seconds(20));
    });
  }

  // Clock, Random
  MonoTime Monotonic() override { return scheduler_.now(); }
  WallTime Wall() override { return {}; }
  uint64_t Draw(std::string_view) override { return base::Mix64(++drawn_); }

  fiber::Scheduler scheduler_;
  edge::MemoryNetwork network_;
  Forbidden forbidden_;
  DirectMailbox mailbox_;
  NoTrace trace_;
  uint64_t drawn_ = 0;
  uint64_t log_bytes_retained_ = 0;
  std::shared_ptr<const MemberList> members_;
  std::vector<std::unique_ptr<Node>> nodes_;
};

constexpr GroupId kFirst(1);
constexpr GroupId kSecond(2);

TEST_F(ShardTest, GroupsShareALogAndComeBackFromIt) {
  Start(1, {kFirst, kSecond});
  Node& node = *nodes_[0];
  EXPECT_EQ(Propose(node, kFirst, "a").value(), "a");
  EXPECT_EQ(Propose(node, kSecond, "b").value(), "b");
  EXPECT_EQ(node.shard->group(GroupId(3)), nullptr);
  Kill(node);
  node.disk.LosePower();
  Boot(node, {kFirst, kSecond});
  EXPECT_EQ(Propose(node, kFirst, "c").value(), "ac");
  EXPECT_EQ(Propose(node, kSecond, "d").value(), "bd");
}

TEST_F(ShardTest, GroupsThatShareALoadAreCutAsOftenAsOne) {
  log_bytes_retained_ = 10'000;
  // The last one has the place of the first in the shard's cache of groups.
  const std::vector<GroupId> groups = {kFirst, kSecond, GroupId(65)};
  Start(1, groups);
  Node& node = *nodes_[0];
  const std::string command(4000, 'x');
  const auto held_after_a_write = [&](GroupId group) {
    EXPECT_EQ(Propose(node, group, command).value(), command);
    return Run([&](Fiber& fiber) {
      fiber.SleepFor(3 * kLogCompactionInterval);
      size_t bytes = 0;
      for (const GroupId id : groups) bytes += node.shard->group(id)->raft().log_bytes();
      return bytes;
    });
  };
  EXPECT_GT(held_after_a_write(groups[0]), 4000U);
  EXPECT_GT(held_after_a_write(groups[1]), 8000U);
  EXPECT_EQ(held_after_a_write(groups[2]), 0U);
}

TEST_F(ShardTest, NodesAnswerForEachOtherAndGoOnWithoutOne) {
  Start(3, {kFirst});
  std::string text;
  for (size_t i = 0; i < 6; ++i) {
    text += static_cast<char>('a' + i);
    EXPECT_EQ(Propose(*nodes_[i % 3], kFirst, text.substr(i)).value(), text);
  }
  Node* leader = nullptr;
  for (auto& node : nodes_) {
    if (node->shard->group(kFirst)->status().role == raft::Role::kLeader) leader = node.get();
  }
  ASSERT_NE(leader, nullptr);
  Kill(*leader);
  Node& other = leader == nodes_[0].get() ? *nodes_[1] : *nodes_[0];
  EXPECT_EQ(Propose(other, kFirst, "z").value(), text + "z");
}

TEST_F(ShardTest, ALeaderThatCannotRecordAMemberHandsOver) {
  Start(3, {kFirst});
  Node& late = *nodes_[2];
  Kill(late);
  // The others must not have heard of its directory.
  for (Node* const node : {nodes_[0].get(), nodes_[1].get()}) {
    Kill(*node);
    node->disk.SetContents({});
  }
  for (Node* const node : {nodes_[0].get(), nodes_[1].get()}) Boot(*node, {kFirst});
  EXPECT_EQ(Propose(*nodes_[0], kFirst, "a").value(), "a");
  const bool first_leads = nodes_[0]->shard->group(kFirst)->status().role == raft::Role::kLeader;
  nodes_[first_leads ? 0 : 1]->disk.hook = [](const std::string&, const std::string& path) {
    return path.starts_with("shard/PEERS") ? absl::ResourceExhaustedError("no space")
                                           : absl::OkStatus();
  };
  Boot(late, {kFirst});
  EXPECT_EQ(Propose(late, kFirst, "b").value_or("no answer"), "ab");
}

// Nodes 1 to 3 of five run, and node 1 leads. The first `full` of them cannot record node 5.
class ShutOutMemberTest : public ShardTest {
 protected:
  void StartLateMember(size_t full) {
    Start(5, {kFirst});
    for (auto& node : nodes_) {
      Kill(*node);
      node->disk.SetContents({});
    }
    for (size_t i = 0; i < 3; ++i) Boot(*nodes_[i], {kFirst});
    ASSERT_EQ(Propose(*nodes_[0], kFirst, "a").value(), "a");
    const NodeId leader = nodes_[0]->shard->group(kFirst)->leader();
    Replica& leading = *nodes_[leader.value() - 1]->shard->group(kFirst);
    ASSERT_TRUE(Run([&](Fiber& fiber) {
      return leading.TransferLeadership(fiber, NodeId(1), fiber.now() + Seconds(5)).ok();
    }));
    for (size_t i = 0; i < full; ++i) {
      nodes_[i]->disk.hook = [](const std::string&, const std::string& path) {
        return path.starts_with("shard/PEERS") ? absl::ResourceExhaustedError("no space")
                                               : absl::OkStatus();
      };
    }
    Boot(*nodes_[4], {kFirst});
  }
  uint64_t TermAfter(Duration wait) {
    return Run([&](Fiber& fiber) {
      fiber.SleepFor(wait);
      return nodes_[0]->shard->group(kFirst)->raft().term().value();
    });
  }
};

TEST_F(ShutOutMemberTest, LeadershipPassesASecondFullDisk) {
  StartLateMember(2);
  EXPECT_EQ(Propose(*nodes_[4], kFirst, "b").value_or("no answer"), "ab");
}

TEST_F(ShutOutMemberTest, HandoversBecomeRareIfAllDisksAreFull) {
  StartLateMember(3);
  const uint64_t term = TermAfter(Seconds(240));
  EXPECT_LE(TermAfter(Seconds(120)), term + 2);
  EXPECT_EQ(Propose(*nodes_[0], kFirst, "b").value_or("no answer"), "ab");
}

// A linearizable read in two steps, from shard 0, while shard 1 opens its store again between them.
TEST_F(ShardTest, AShardThatStartsAgainShowsNoOlderStateThanBefore) {
  Start(3, {kFirst});
  Node& node = *nodes_[0];
  CHECK_OK(Propose(*nodes_[1], kFirst, "a").status());
  ShardDirectory directory(2);
  fiber::Scope requests(scheduler_);
  ShardDirectory::Slot& slot = directory.slot(ShardId(1));
  slot.shard = node.shard.get();
  slot.requests = &requests;
  GroupClient client(node.environment, directory, kFirst);
  const auto catch_up = [&](Fiber& fiber) {
    return client.CatchUp(fiber, fiber.now() + Seconds(20));
  };
  const auto query = [&](Fiber& fiber) {
    return client.Query(fiber, "", Consistency::kSerializable, fiber.now() + Seconds(1));
  };
  const auto read_state = [&](Fiber& fiber) {
    return client.ReadState(
        fiber, [](Fiber&, const auto&, const auto&) { return absl::OkStatus(); },
        [](Fiber&, const std::string&) {});
  };
  CHECK_OK(Run(catch_up));
  EXPECT_EQ(Run(query).value(), "a");

  for (auto& one : nodes_) Kill(*one);
  CHECK_OK(Run([&](Fiber& fiber) { return node.store.Group(kFirst)->Clear(fiber); }));
  Boot(node, {kFirst});
  slot.shard = node.shard.get();
  EXPECT_TRUE(absl::IsUnavailable(Run(query).status()));
  EXPECT_TRUE(absl::IsUnavailable(Run(read_state)));
  mutant::Plant(mutant::kM463ReopenedShardAnswersFromOlderState);
  EXPECT_EQ(Run(query).value(), "") << "the write is missing";
  mutant::Plant(mutant::Id::kNone);

  Boot(*nodes_[1], {kFirst});
  CHECK_OK(Run(catch_up));
  EXPECT_EQ(Run(query).value(), "a");
  EXPECT_TRUE(Run(read_state).ok());
}

TEST_F(ShardTest, AnAnswerFromAnotherShardBringsItsTerm) {
  Start(1, {kFirst});
  Node& node = *nodes_[0];
  ShardDirectory directory(2);
  fiber::Scope requests(scheduler_);
  ShardDirectory::Slot& slot = directory.slot(ShardId(1));
  slot.requests = &requests;
  GroupClient client(node.environment, directory, kFirst);
  const auto propose = [&](Fiber& fiber) {
    return client.Propose(fiber, "a", fiber.now() + Seconds(20));
  };
  const auto term = [&](Fiber& fiber) {
    return client.TermOfAnswers(fiber, fiber.now() + Seconds(1));
  };
  EXPECT_TRUE(absl::IsDeadlineExceeded(Run(term).status())) << "without an answer it has to ask";
  for (const raft::Term expected : {raft::Term(1), raft::Term(2)}) {
    slot.shard = node.shard.get();
    CHECK_OK(Run(propose).status());
    slot.shard = nullptr;
    EXPECT_EQ(Run(term).value(), expected);
    Kill(node);
    Boot(node, {kFirst});
  }
}

TEST_F(ShardTest, ADamagedLogIsAnErrorWhereNobodyHasTheRest) {
  Start(1, {kFirst});
  Node& node = *nodes_[0];
  for (int i = 0; i < 20; ++i) CHECK_OK(Propose(node, kFirst, "a").status());
  Kill(node);
  for (auto& [name, inode] : node.disk.names) {
    const size_t end = inode->bytes.find_last_not_of('\0');
    if (name.find("/log/") == std::string::npos || end == std::string::npos) continue;
    inode->bytes[end / 2] = static_cast<char>(~inode->bytes[end / 2]);
  }
  Boot(node, {kFirst});
  EXPECT_TRUE(absl::IsDataLoss(node.ended)) << node.ended;
  EXPECT_NE(node.ended.message().find("restore the data from a backup"), std::string::npos);
}

}  // namespace
}  // namespace lockstep::replica
