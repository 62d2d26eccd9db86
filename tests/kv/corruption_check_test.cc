// Members that compare their keys: whole nodes, one of which has stored something else.
#include "kv/corruption_check.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kv/kv_node.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/kv_machine.h"
#include "tests/sim/cluster/small_cluster.h"

namespace lockstep::kv {
namespace {

constexpr Duration kInterval = Seconds(3600);

// Stores "evil" where it is told to store "good".
class WrongMachine final : public machine::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    const std::string other =
        absl::StrReplaceAll(absl::string_view(command.data(), command.size()), {{"good", "evil"}});
    return right_.Apply(fiber, other, context);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return right_.Query(fiber, request, view);
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    return right_.Load(fiber, view);
  }

 private:
  KvMachine right_;
};

class CorruptionCheckTest : public testing::Test {
 protected:
  CorruptionCheckTest() {
    for (uint64_t id = 1; id <= 3; ++id) {
      cluster_.node(id).trace().set_on_emit([this](const sim::TraceEvent& event) {
        if (event.name == "kv.keys_hashed") ++hashed_;
        if (event.name != "kv.keys_differ") return;
        std::string line = "keys";
        for (const runtime::TraceField& field : event.fields) {
          if (const auto* text = std::get_if<std::string_view>(&field.value)) {
            absl::StrAppend(&line, " '", std::string(*text), "'");
          }
        }
        told_.push_back(line);
      });
    }
  }
  ~CorruptionCheckTest() override { cluster_.EndWork(); }

  static void Adjust(replica::NodeOptions& options) {
    // Hours pass at once.
    options.tick = Milliseconds(500);
    options.raft.heartbeat_ticks = 2;
    options.raft.election_ticks = 20;
    options.raft.first_election_ticks = 5;
    options.raft.quiesce_ticks = 40;
    // It would stop the wrong member before the keys are compared.
    options.divergence_check_interval = Duration(0);
    KvNodeOptions kv;
    kv.cluster = options.cluster;
    kv.corruption_check.interval = kInterval;
    const bool is_wrong = options.peer_advertise == options.members[NodeId(2)];
    Configure(options, kv);
    if (is_wrong) options.make_machine = [] { return std::make_unique<WrongMachine>(); };
  }
  // The text of the refusal, if there is one.
  std::string Put(const std::string& key, const std::string& value) {
    CHECK(cluster_.RunUntil(Seconds(30), [&] { return cluster_.LeaderOf(1) != 0; }));
    const uint64_t leader = cluster_.LeaderOf(1);
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    absl::StatusOr<std::string> answer = absl::UnknownError("pending");
    cluster_.Spawn(leader, [&](Fiber& fiber) {
      answer = cluster_.replica(leader)->Propose(fiber, EncodeCommand(CommandKind::kPut, put),
                                                 fiber.now() + Seconds(10));
    });
    CHECK(cluster_.RunUntil(Seconds(20), [&] { return !absl::IsUnknown(answer.status()); }));
    cluster_.EndWork();
    const auto outcome = DecodeOutcome(answer.value());
    return std::string(outcome->ok() ? "" : outcome->body);
  }

  sim::testing::SmallCluster cluster_{1, Adjust};
  int hashed_ = 0;
  std::vector<std::string> told_;
};

TEST_F(CorruptionCheckTest, EqualMembersFindNothing) {
  for (int i = 0; i < 600; ++i) ASSERT_EQ(Put(absl::StrCat("k", 1000 + i), "v"), "");
  cluster_.world().RunFor(3 * kInterval);
  EXPECT_GE(hashed_, 6);
  EXPECT_EQ(told_, std::vector<std::string>());
  EXPECT_EQ(Put("a", "v"), "");
}

TEST_F(CorruptionCheckTest, AMemberThatDiffersIsToldWithTheRange) {
  for (int i = 0; i < 600; ++i) {
    ASSERT_EQ(Put(absl::StrCat("k", 1000 + i), i == 300 ? "good" : "v"), "");
  }
  EXPECT_EQ(Put("a", "v"), "");
  cluster_.world().RunFor(kInterval + Seconds(60));
  // Every member says it: once, or of both others if the one that differs has begun.
  EXPECT_TRUE(told_.size() == 3 || told_.size() == 6) << told_.size();
  for (const std::string& line : told_) EXPECT_EQ(line, "keys 'k1255' 'k1511'");
  EXPECT_EQ(Put("a", "v"), "etcdserver: corrupt cluster");
}

}  // namespace
}  // namespace lockstep::kv
