// Three replicas with late, lost and doubled messages, power losses and compactions. Messages are
// kept across restarts, so answers of earlier rounds, terms and processes arrive.
#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/mutant_on.h"
#include "framework/base/random.h"
#include "framework/replica/mutants.h"
#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

class GroupUniverse final {
 public:
  explicit GroupUniverse(uint64_t seed) : random_(seed), group_(3, Adjust, seed) {}

  // The first promise that was broken; empty if none.
  std::string Run() {
    const uint64_t late_percent = random_.Below(30);
    group_.loses = [&](const Parcel& parcel) {
      if (random_.Below(100) >= late_percent) return false;
      // A snapshot's message is made by its receiver, when the file is there.
      if (parcel.As<raft::InstallSnapshot>() == nullptr) late_.push_back(parcel);
      return random_.Below(4) != 0;
    };
    for (int step = 0; step < kSteps; ++step) Act(1 + random_.Below(3));
    Heal();
    return broken_;
  }

 private:
  static constexpr int kSteps = 300;

  static void Adjust(ReplicaOptions& options) {
    options.raft.append_bytes_max = 300;
    options.resend_interval = Milliseconds(50);
  }

  void Act(uint64_t id) {
    GroupNode& node = group_[id];
    const uint64_t choice = random_.Below(100);
    if (node.replica == nullptr) {
      CHECK_OK(node.Start());
    } else if (choice < 20) {
      Write(node);
    } else if (choice < 40) {
      Read(node);
    } else if (choice < 60) {
      DeliverALateOne();
    } else if (choice < 64) {
      node.LosePower();
    } else if (choice < 68) {
      node.Compact();
    } else if (choice < 72) {
      node.is_connected = random_.Below(3) != 0;
    } else if (choice < 74) {
      node->GiveUpLeadership();
    } else {
      group_.Pass(static_cast<int64_t>(1 + random_.Below(8)) * ReplicaGroup::kTick);
    }
    group_.Settle();
  }

  void DeliverALateOne() {
    if (late_.empty()) return;
    std::swap(late_[random_.Below(late_.size())], late_.back());
    group_.Deliver(std::move(late_.back()));
    late_.pop_back();
  }

  void Write(GroupNode& node) {
    node.Spawn([this, &node, word = absl::StrCat("w", ++writes_, ",")](Fiber& fiber) {
      const std::string before = newest_;
      const auto text = node->Propose(fiber, word, fiber.now() + Seconds(1));
      if (absl::IsResourceExhausted(text.status())) refused_.push_back(word);
      if (!text.ok()) return;
      Require(text->ends_with(word), "the answer is of another request");
      Saw(before, *text);
    });
  }

  void Read(GroupNode& node) {
    node.Spawn([this, &node](Fiber& fiber) {
      const std::string before = newest_;
      const auto text =
          node->Query(fiber, "", Consistency::kLinearizable, fiber.now() + Seconds(1));
      if (text.ok()) Saw(before, *text);
    });
  }

  // The text only grows, so a history is linearizable if each answer extends all that were given
  // before its call began, and all answers are prefixes of one text.
  void Saw(const std::string& before, const std::string& text) {
    Require(text.starts_with(before), "an answer is stale");
    Require(text.starts_with(newest_) || newest_.starts_with(text), "two answers diverge");
    if (text.size() > newest_.size()) newest_ = text;
  }

  void Heal() {
    group_.loses = nullptr;
    for (uint64_t id = 1; id <= 3; ++id) {
      group_[id].is_connected = true;
      if (group_[id].replica == nullptr) CHECK_OK(group_[id].Start());
    }
    for (uint64_t id = 1; id <= 3; ++id) {
      const std::string before = newest_;
      std::string text = group_.Propose(id, absl::StrCat("end", id, ","), Seconds(15));
      // A late registration closed this session, or the leader cannot tell whether one did.
      if (text == "<ABORTED>") text = group_.Propose(id, absl::StrCat("again", id, ","));
      Require(!text.starts_with('<'), "the healed group takes no write: " + text);
      Saw(before, text);
    }
    const std::vector<std::string> words = absl::StrSplit(newest_, ',');
    Require(std::set(words.begin(), words.end()).size() == words.size(), "a write is there twice");
    for (const std::string& word : refused_) {
      Require(!absl::StrContains(newest_, word), "a refused write is there");
    }
  }

  void Require(bool holds, const std::string& otherwise) {
    if (!holds && broken_.empty()) broken_ = otherwise;
  }

  base::SequentialRandom random_;
  std::vector<Parcel> late_;
  uint64_t writes_ = 0;
  std::string newest_;  // the longest text that a client was given
  std::vector<std::string> refused_;
  std::string broken_;
  ReplicaGroup group_;  // last: its fibers use all of the above
};

TEST(GroupUniverses, KeepEveryPromise) {
  for (uint64_t seed = 1; seed <= 100; ++seed) ASSERT_EQ(GroupUniverse(seed).Run(), "") << seed;
}

TEST(GroupUniverses, DISABLED_ManyKeepEveryPromise) {
  for (uint64_t seed = 1; seed <= 20'000; ++seed) EXPECT_EQ(GroupUniverse(seed).Run(), "") << seed;
}

TEST(GroupUniverses, FindPlantedBugs) {
  mutant::Plant(mutant::kM71SessionResultForgotten);
  uint64_t seed = 1;
  while (seed <= 500 && GroupUniverse(seed).Run().empty()) ++seed;
  mutant::Plant(mutant::Id::kNone);
  EXPECT_LE(seed, 500u);
}

}  // namespace
}  // namespace lockstep::replica
