#include "framework/members/member_change.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/mutant_on.h"
#include "framework/members/mutants.h"

namespace lockstep::replica {
namespace {

using Kind = MemberStep::Kind;

Member MemberOf(uint64_t id, bool is_learner = false, bool has_started = true) {
  Member member;
  member.id = NodeId(id);
  member.name = absl::StrCat("n", id);
  member.peers = {absl::StrCat("h", id, ":1")};
  member.is_learner = is_learner;
  if (has_started) member.directories = {1000 + id};
  return member;
}

std::vector<NodeId> Nodes(const std::vector<uint64_t>& ids) { return {ids.begin(), ids.end()}; }

// Members 1, 2 and 3 vote, whatever a test adds.
class MemberChangeTest : public testing::Test {
 protected:
  MemberChangeTest() { configuration_.voters = Nodes({1, 2, 3}); }
  ~MemberChangeTest() override { mutant::Plant(mutant::Id::kNone); }

  MemberRefusal Change(std::vector<MemberStep> steps) {
    std::vector<MemberSight> sights;
    for (uint64_t id = 1; id <= 9; ++id) {
      sights.push_back({NodeId(id), !Has(dead_, id), !Has(behind_, id)});
    }
    const auto seen = WithSights(EncodeMemberChange({std::move(steps)}), sights);
    return Grant(seen.value_or(""), configuration_, list_);
  }
  MemberRefusal Change(Kind kind, Member member) { return Change({{kind, std::move(member)}}); }
  MemberRefusal Change(Kind kind, uint64_t id) { return Change(kind, MemberOf(id)); }
  raft::Configuration Next(std::vector<uint64_t> ready = {}) const {
    return Wanted(list_, configuration_,
                  [&](const Member& member) { return Has(ready, member.id.value()); });
  }
  static bool Has(const std::vector<uint64_t>& ids, uint64_t id) {
    return std::find(ids.begin(), ids.end(), id) != ids.end();
  }

  MemberList list_ = InitialList({MemberOf(1), MemberOf(2), MemberOf(3)});
  raft::Configuration configuration_;
  std::vector<uint64_t> dead_;
  std::vector<uint64_t> behind_;
};

TEST_F(MemberChangeTest, AListSurvivesItsBytes) {
  ASSERT_EQ(Change({{Kind::kAdd, MemberOf(4)}, {Kind::kRemove, MemberOf(3)}}),
            MemberRefusal::kNone);
  const std::string bytes = EncodeMemberList(list_);
  const auto decoded = DecodeMemberList(bytes);
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(*decoded, list_);
  EXPECT_EQ(list_.version, 1u);
  for (size_t cut = 0; cut < bytes.size(); ++cut) {
    EXPECT_FALSE(DecodeMemberList(bytes.substr(0, cut)).ok()) << cut;
  }
  EXPECT_FALSE(DecodeMemberList(bytes + "x").ok());
}

TEST_F(MemberChangeTest, TheFoundersAreSetOnceAndOnlyThenChangeTheFormat) {
  EXPECT_EQ(EncodeMemberList(list_).front(), 1);
  ASSERT_EQ(Change(Kind::kFound, MemberOf(1)), MemberRefusal::kNone);
  configuration_.voters = Nodes({1, 2});
  ASSERT_EQ(Change(Kind::kFound, MemberOf(1)), MemberRefusal::kNone);
  EXPECT_EQ(list_.founders, Nodes({1, 2, 3}));
  EXPECT_EQ(DecodeMemberList(EncodeMemberList(list_)).value(), list_);
}

// A group that follows the list of another one may see several changes at once.
TEST_F(MemberChangeTest, WhenNoVoterStaysTheNewMembersJoinAsLearners) {
  list_.removed = {{MemberOf(1), {}}, {MemberOf(2), {}}, {MemberOf(3), {}}};
  list_.members = {MemberOf(4)};
  const raft::Configuration next = Next({});
  EXPECT_EQ(next.voters, Nodes({1, 2, 3}));
  EXPECT_EQ(next.learners, Nodes({4}));
}

TEST_F(MemberChangeTest, WhoIsRemovedIsNoFounder) {
  ASSERT_EQ(Change({{Kind::kRemove, MemberOf(3)}, {Kind::kFound, {}}}), MemberRefusal::kNone);
  EXPECT_EQ(list_.founders, Nodes({1, 2}));
}

TEST_F(MemberChangeTest, ADamagedChangeIsRefusedOrReadAsAnother) {
  const std::string bytes = EncodeMemberChange({{{Kind::kAdd, MemberOf(4)}}});
  for (size_t cut = 0; cut < bytes.size(); ++cut) {
    MemberList list = list_;
    EXPECT_EQ(Grant(bytes.substr(0, cut), configuration_, list), MemberRefusal::kMalformed);
  }
  std::string huge = bytes;
  huge[0] = '\xff';
  huge[7] = '\xff';
  MemberList list = list_;
  EXPECT_EQ(Grant(huge, configuration_, list), MemberRefusal::kMalformed);
}

TEST_F(MemberChangeTest, WhoIsAddedLearnsUntilItHasStartedAndCaughtUp) {
  ASSERT_EQ(Change(Kind::kAdd, MemberOf(4)), MemberRefusal::kNone);
  EXPECT_EQ(Next({4}).voters, Nodes({1, 2, 3})) << "nobody has heard of its directory yet";
  EXPECT_EQ(Next({4}).learners, Nodes({4}));
  ASSERT_EQ(Change(Kind::kRegister, MemberOf(4)), MemberRefusal::kNone);
  EXPECT_EQ(Next({}).learners, Nodes({4})) << "it is behind";
  EXPECT_EQ(Next({4}).voters, Nodes({1, 2, 3, 4}));
}

TEST_F(MemberChangeTest, ALearnerStaysOneUntilItIsPromoted) {
  ASSERT_EQ(Change(Kind::kAdd, MemberOf(4, true)), MemberRefusal::kNone);
  behind_ = {4};
  EXPECT_EQ(Change(Kind::kPromote, 4), MemberRefusal::kLearnerNotReady);
  behind_ = {};
  EXPECT_EQ(Change(Kind::kPromote, 4), MemberRefusal::kLearnerNotReady) << "it never started";
  ASSERT_EQ(Change(Kind::kRegister, MemberOf(4)), MemberRefusal::kNone);
  EXPECT_EQ(Next({4}).learners, Nodes({4}));
  ASSERT_EQ(Change(Kind::kPromote, 4), MemberRefusal::kNone);
  EXPECT_EQ(Next({4}).voters, Nodes({1, 2, 3, 4}));
  EXPECT_EQ(Change(Kind::kPromote, 4), MemberRefusal::kNotLearner);
}

TEST(HasCaughtUp, WantsNineTenthsAndNoMoreMissingThanIsOnItsWayToWhoKeepsUp) {
  const raft::Options limits;
  raft::PeerStatus peer;
  peer.recently_active = true;
  const auto has = [&](uint64_t match, uint64_t last, uint64_t bytes) {
    peer.match = raft::Index(match);
    return HasCaughtUp(peer, {last - match, bytes}, raft::Index(last), limits);
  };
  EXPECT_TRUE(has(90, 100, 1000));
  EXPECT_FALSE(has(89, 100, 1000));
  EXPECT_FALSE(has(0, 0, 0)) << "nobody has heard of it";
  EXPECT_TRUE(has(10'000'000 - limits.unapplied_max, 10'000'000, 1000));
  EXPECT_FALSE(has(9'500'000, 10'000'000, 1000)) << "more than nine tenths, and far behind";
  EXPECT_TRUE(has(9'999'990, 10'000'000, limits.inflight_bytes_max));
  EXPECT_FALSE(has(9'999'990, 10'000'000, limits.inflight_bytes_max + 1)) << "they are large";
  peer.snapshot = raft::Index(5);
  EXPECT_FALSE(has(100, 100, 0)) << "it is being sent a snapshot";
}

TEST_F(MemberChangeTest, IdsNeverComeBackAndAddressesAreUnique) {
  EXPECT_EQ(Change(Kind::kAdd, MemberOf(3)), MemberRefusal::kIdExists);
  Member twin = MemberOf(4);
  twin.peers = MemberOf(3).peers;
  EXPECT_EQ(Change(Kind::kAdd, twin), MemberRefusal::kPeersExist);
  twin.peers = {"a:1", "b:1"};
  EXPECT_EQ(Change(Kind::kAdd, twin), MemberRefusal::kBadPeers) << "one per shard";
  ASSERT_EQ(Change(Kind::kRemove, 3), MemberRefusal::kNone);
  EXPECT_EQ(Change(Kind::kAdd, MemberOf(3)), MemberRefusal::kIdExists);
  EXPECT_EQ(Change(Kind::kRemove, 3), MemberRefusal::kNotFound);
  twin.peers = MemberOf(3).peers;
  EXPECT_EQ(Change(Kind::kAdd, twin), MemberRefusal::kNone) << "its place is free";
}

TEST_F(MemberChangeTest, ARemovalThatWouldLoseTheQuorumIsRefused) {
  dead_ = {1};
  EXPECT_EQ(Change(Kind::kRemove, 2), MemberRefusal::kUnhealthy);
  EXPECT_EQ(Change(Kind::kDemote, 2), MemberRefusal::kUnhealthy);
  EXPECT_EQ(Change(Kind::kRemove, 1), MemberRefusal::kNone) << "the dead may go";
}

TEST_F(MemberChangeTest, TheLastVoterStays) {
  configuration_.voters = Nodes({1});
  configuration_.learners = Nodes({2, 3});
  EXPECT_EQ(Change(Kind::kRemove, 1), MemberRefusal::kNoVoterLeft);
  EXPECT_EQ(Change(Kind::kDemote, 1), MemberRefusal::kNoVoterLeft);
  list_.members.clear();
  EXPECT_EQ(Next(), configuration_) << "whatever the list says";
}

// Seed 6000061 of the profile membership: all were learners in the end, and one had to vote on.
TEST_F(MemberChangeTest, TheLastVoterStaysAlsoIfItDoesNotVoteYet) {
  configuration_.voters = Nodes({1});
  configuration_.learners = Nodes({2, 3});
  ASSERT_EQ(Change(Kind::kDemote, 3), MemberRefusal::kNone);
  // (Not followed yet: 1 alone votes.)
  ASSERT_EQ(Change(Kind::kRemove, 3), MemberRefusal::kNone);
  list_.members[0].is_learner = true;
  ASSERT_FALSE(list_.members[1].is_learner);
  EXPECT_EQ(Change(Kind::kDemote, 2), MemberRefusal::kNoVoterLeft);
  EXPECT_EQ(Change(Kind::kRemove, 2), MemberRefusal::kNoVoterLeft);
  EXPECT_FALSE(list_.members[1].is_learner);
}

TEST_F(MemberChangeTest, WhoIsReplacedVotesUntilItsHeirDoes) {
  ASSERT_EQ(Change({{Kind::kAdd, MemberOf(4)}, {Kind::kRemove, MemberOf(3)}}),
            MemberRefusal::kNone);
  ASSERT_EQ(Change(Kind::kRegister, MemberOf(4)), MemberRefusal::kNone);
  EXPECT_EQ(Next().voters, Nodes({1, 2, 3}));
  EXPECT_FALSE(IsFinal(list_, Next()));
  EXPECT_EQ(Next({4}).voters, Nodes({1, 2, 4})) << "in one step";
  EXPECT_TRUE(IsFinal(list_, Next({4})));
  ASSERT_EQ(Change(Kind::kRemove, 4), MemberRefusal::kNone);
  EXPECT_EQ(Next().voters, Nodes({1, 2})) << "there is nobody to wait for";
}

TEST_F(MemberChangeTest, IfNoVoterStaysTheNewOnesJoinThemFirst) {
  configuration_.voters = Nodes({3});
  configuration_.learners = Nodes({1, 2});
  list_ = InitialList({MemberOf(1, true), MemberOf(2, true), MemberOf(3)});
  ASSERT_EQ(Change({{Kind::kPromote, MemberOf(1)}, {Kind::kDemote, MemberOf(3)}}),
            MemberRefusal::kNone);
  configuration_ = Next({1});
  EXPECT_EQ(configuration_.voters, Nodes({1, 3})) << "the only voter needs an heir";
  EXPECT_EQ(configuration_.learners, Nodes({2}));
  configuration_ = Next({1});
  EXPECT_EQ(configuration_.voters, Nodes({1}));
  EXPECT_EQ(configuration_.learners, Nodes({2, 3}));
  EXPECT_TRUE(IsFinal(list_, configuration_));
}

TEST_F(MemberChangeTest, AllStepsAreTakenOrNone) {
  const MemberList before = list_;
  EXPECT_EQ(Change({{Kind::kAdd, MemberOf(4)}, {Kind::kRemove, MemberOf(9)}}),
            MemberRefusal::kNotFound);
  EXPECT_EQ(list_, before);
}

TEST_F(MemberChangeTest, ADirectoryIsKnownForEver) {
  Member other = MemberOf(2);
  EXPECT_EQ(Change(Kind::kRegister, other), MemberRefusal::kNone);
  EXPECT_EQ(list_.version, 0u) << "that was known";
  other.directories = {77};
  EXPECT_EQ(Change(Kind::kRegister, other), MemberRefusal::kOtherDirectory);
}

TEST_F(MemberChangeTest, WhatAMemberSaysOfItselfIsKept) {
  Member said = MemberOf(2);
  said.name = "two";
  said.client_urls = {"http://h2:2379"};
  ASSERT_EQ(Change(Kind::kPublish, said), MemberRefusal::kNone);
  EXPECT_EQ(list_.Find(NodeId(2))->name, "two");
  Member moved = MemberOf(2);
  moved.peers = {"h7:1"};
  ASSERT_EQ(Change(Kind::kUpdate, moved), MemberRefusal::kNone);
  EXPECT_EQ(list_.Find(NodeId(2))->peers.front(), "h7:1");
  moved.peers = MemberOf(1).peers;
  EXPECT_EQ(Change(Kind::kUpdate, moved), MemberRefusal::kPeersExist);
}

TEST_F(MemberChangeTest, OnlyTheNewestOfTheRemovedKeepMoreThanTheirIds) {
  for (uint64_t id = 10; id < 40; ++id) {
    ASSERT_EQ(Change(Kind::kAdd, MemberOf(id, true)), MemberRefusal::kNone);
    ASSERT_EQ(Change(Kind::kRemove, id), MemberRefusal::kNone);
  }
  EXPECT_EQ(list_.removed.size(), 30u);
  EXPECT_TRUE(list_.removed.front().member.peers.empty());
  EXPECT_FALSE(list_.removed.back().member.peers.empty());
  EXPECT_EQ(Change(Kind::kAdd, MemberOf(10)), MemberRefusal::kIdExists);
}

TEST_F(MemberChangeTest, EveryStepNamesAMemberOrANewId) {
  for (const Kind kind : {Kind::kRemove, Kind::kPromote, Kind::kDemote, Kind::kUpdate,
                          Kind::kPublish, Kind::kRegister}) {
    EXPECT_EQ(Change(kind, 9), MemberRefusal::kNotFound);
  }
  EXPECT_EQ(Change(Kind::kAdd, 0), MemberRefusal::kMalformed);
  EXPECT_FALSE(DecodeMemberChange(EncodeMemberChange({})));
  for (const int kind : {0, 1, 8, 9}) {
    const auto decoded =
        DecodeMemberChange(EncodeMemberChange({{{static_cast<Kind>(kind), MemberOf(4)}}}));
    EXPECT_EQ(decoded.has_value(), kind == 1 || kind == 8);
  }
}

TEST_F(MemberChangeTest, MembersAndLearnersHaveLimits) {
  uint64_t id = 4;
  while (id < 4 + kLearnersMax)
    ASSERT_EQ(Change(Kind::kAdd, MemberOf(id++, true)), MemberRefusal::kNone);
  EXPECT_EQ(Change(Kind::kAdd, MemberOf(id, true)), MemberRefusal::kTooManyLearners);
  EXPECT_EQ(Change(Kind::kDemote, 3), MemberRefusal::kTooManyLearners);
  EXPECT_EQ(Change(Kind::kDemote, 4), MemberRefusal::kNone) << "it is one already";
  while (id <= kMembersMax) ASSERT_EQ(Change(Kind::kAdd, id++), MemberRefusal::kNone);
  EXPECT_EQ(Change(Kind::kAdd, id), MemberRefusal::kTooManyMembers);
  const auto add_learner = [&](uint32_t agreed_version) {
    return Grant(EncodeMemberChange({{{Kind::kAdd, MemberOf(id++, true)}}}), configuration_, list_,
                 agreed_version);
  };
  EXPECT_EQ(add_learner(7), MemberRefusal::kTooManyMembers);
  list_.founders = Nodes({1, 2, 3});
  EXPECT_EQ(add_learner(6), MemberRefusal::kTooManyMembers) << "an older member would refuse it";
  while (list_.members.size() < kHostingMembersMax) ASSERT_EQ(add_learner(7), MemberRefusal::kNone);
  EXPECT_EQ(add_learner(7), MemberRefusal::kTooManyMembers);
}

TEST_F(MemberChangeTest, AMemberKeepsAnAddressForEachShard) {
  list_ = InitialList({MemberOf(1)});
  Member member = MemberOf(1);
  EXPECT_EQ(Change(Kind::kUpdate, member), MemberRefusal::kNone) << "its own address is not taken";
  member.peers.push_back("h1:2");
  EXPECT_EQ(Change(Kind::kUpdate, member), MemberRefusal::kBadPeers);
  member.directories = {1001, 5};
  EXPECT_EQ(Change(Kind::kRegister, member), MemberRefusal::kMalformed);
  member.directories = {0};
  EXPECT_EQ(Change(Kind::kRegister, member), MemberRefusal::kNone) << "0 says nothing";
  member.client_urls = {"http://h1"};
  EXPECT_EQ(Change(Kind::kPublish, member), MemberRefusal::kNone);
  EXPECT_EQ(list_.members[0].client_urls, member.client_urls);
}

TEST_F(MemberChangeTest, OnlyAChangeOfVotersNeedsAHealthyQuorum) {
  list_ = InitialList({MemberOf(1), MemberOf(2), MemberOf(3), MemberOf(4, true)});
  behind_ = {4};
  EXPECT_EQ(Change(Kind::kPromote, 4), MemberRefusal::kLearnerNotReady);
  MemberList list = list_;
  EXPECT_EQ(Grant(EncodeMemberChange({{{Kind::kPromote, MemberOf(4)}}}), configuration_, list),
            MemberRefusal::kLearnerNotReady)
      << "nobody has seen it";
  behind_ = {};
  dead_ = {2, 3};
  EXPECT_EQ(Change(Kind::kPromote, 4), MemberRefusal::kUnhealthy);
  EXPECT_EQ(Change(Kind::kRemove, 4), MemberRefusal::kNone);
}

TEST_F(MemberChangeTest, OnlyTheLastSixteenThatWereRemovedKeepMoreThanTheirIds) {
  for (uint64_t id = 10; id < 27; ++id) {
    ASSERT_EQ(Change({{Kind::kAdd, MemberOf(id, true)}, {Kind::kRemove, MemberOf(id)}}),
              MemberRefusal::kNone);
  }
  EXPECT_TRUE(list_.removed[0].member.peers.empty());
  EXPECT_FALSE(list_.removed[1].member.peers.empty());
  EXPECT_TRUE(list_.removed[1].until.empty()) << "nobody waits for a learner";
  EXPECT_EQ(list_.FindAny(NodeId(5)), nullptr);
}

TEST_F(MemberChangeTest, AConfigurationIsFinalWithEverybodyInPlaceAndNotJoint) {
  EXPECT_TRUE(IsFinal(list_, configuration_));
  EXPECT_FALSE(IsFinal(list_, {Nodes({1, 2, 3}), Nodes({1}), {}, {}}));
  EXPECT_FALSE(IsFinal(list_, {Nodes({1, 2}), {}, Nodes({3}), {}}));
}

TEST(MemberBytes, ListsAreInOrderAndComplete) {
  const MemberList list = InitialList({MemberOf(3), MemberOf(1)});
  EXPECT_EQ(list.initial, (std::vector<Member>{MemberOf(1), MemberOf(3)}));
  EXPECT_EQ(list.Find(NodeId(2)), nullptr);
  EXPECT_EQ(DecodeMembers(EncodeMembers(list.members)).value(), list.members);
  EXPECT_FALSE(DecodeMembers(EncodeMembers(list.members) + "x").ok());
  for (const std::vector<Member>& wrong :
       {std::vector{MemberOf(3), MemberOf(1)}, {MemberOf(1), MemberOf(1)}}) {
    EXPECT_FALSE(DecodeMembers(EncodeMembers(wrong)).ok());
    EXPECT_FALSE(DecodeMemberList(EncodeMemberList({0, wrong, {}, {}})).ok());
    EXPECT_FALSE(DecodeMemberList(EncodeMemberList({0, {}, {}, wrong})).ok());
    EXPECT_FALSE(DecodeJoinInfo(EncodeJoinInfo({ClusterId(7), {0, wrong, {}, {}}})).ok());
  }
  std::string future = EncodeMemberList(list);
  ++future[0];
  EXPECT_FALSE(DecodeMemberList(future).ok());
  const std::string joined = EncodeJoinInfo({ClusterId(7), list});
  EXPECT_EQ(DecodeJoinInfo(joined).value().cluster, ClusterId(7));
  EXPECT_EQ(DecodeJoinInfo(joined).value().list, list);
  EXPECT_FALSE(DecodeJoinInfo(joined + "x").ok());
}

TEST(MemberBytes, ARefusalIsOneKnownByte) {
  EXPECT_EQ(DecodeRefusal(EncodeRefusal(MemberRefusal::kOtherDirectory)),
            MemberRefusal::kOtherDirectory);
  for (const char* wrong : {"", "\x01\x01", "\x0d"}) EXPECT_FALSE(DecodeRefusal(wrong));
}

TEST_F(MemberChangeTest, AVoterThatTheLeaderSaysNothingOfIsNotAlive) {
  EXPECT_EQ(Grant(EncodeMemberChange({{{Kind::kRemove, MemberOf(3)}}}), configuration_, list_),
            MemberRefusal::kUnhealthy);
  EXPECT_EQ(WithSights("no change", {}), std::nullopt);
}

// Members 5 and 6 are wanted as voters, but do not vote before they are alive.
TEST_F(MemberChangeTest, OfTheNewVotersOnlyThePromotedOneCountsForHealth) {
  ASSERT_EQ(Change({{Kind::kAdd, MemberOf(4, true)},
                    {Kind::kRegister, MemberOf(4)},
                    {Kind::kAdd, MemberOf(5)},
                    {Kind::kAdd, MemberOf(6)}}),
            MemberRefusal::kNone);
  dead_ = {3, 5, 6};
  EXPECT_EQ(Change({{Kind::kPromote, MemberOf(4)},
                    {Kind::kPublish, MemberOf(5)},
                    {Kind::kPublish, MemberOf(6)}}),
            MemberRefusal::kNone);
}

TEST_F(MemberChangeTest, WhoIsReplacedWaitsForNoLearnerAndDoesNotComeBack) {
  ASSERT_EQ(Change({{Kind::kAdd, MemberOf(4)}, {Kind::kRemove, MemberOf(1)}}),
            MemberRefusal::kNone);
  EXPECT_EQ(Next().voters, Nodes({1, 2, 3}));
  configuration_.voters = Nodes({2, 3});
  EXPECT_EQ(Next().voters, Nodes({2, 3}));
  configuration_.voters = Nodes({1, 2, 3});
  ASSERT_EQ(Change(Kind::kDemote, 4), MemberRefusal::kNone);
  EXPECT_EQ(Next().voters, Nodes({2, 3}));
}

TEST(HasCaughtUp, NeedsAFollowerThatIsHeard) {
  raft::PeerStatus peer;
  peer.match = raft::Index(100);
  EXPECT_FALSE(HasCaughtUp(peer, {}, raft::Index(100), {}));
  peer.recently_active = true;
  EXPECT_TRUE(HasCaughtUp(peer, {}, raft::Index(100), {}));
}

TEST_F(MemberChangeTest, WhenNoVoterStaysEachLearnerIsListedOnceAndInOrder) {
  configuration_.learners = Nodes({5});
  list_.members = {MemberOf(4), MemberOf(5)};
  EXPECT_EQ(Next().learners, Nodes({4, 5}));
  EXPECT_EQ(Change(Kind::kFound, 4), MemberRefusal::kNoVoterLeft);
}

TEST_F(MemberChangeTest, TheFirstMemberOfAListNeedsAnAddressAndMayBeALearner) {
  list_ = {};
  Member member = MemberOf(4);
  member.peers.clear();
  EXPECT_EQ(Change(Kind::kAdd, member), MemberRefusal::kBadPeers);
  EXPECT_EQ(Change(Kind::kAdd, MemberOf(4, /*is_learner=*/true)), MemberRefusal::kNone);
}

TEST_F(MemberChangeTest, AListOfAnUnknownVersionOrWithoutItsFoundersIsMalformed) {
  std::string bytes = EncodeMemberList(list_);
  bytes[0] = 3;
  EXPECT_FALSE(DecodeMemberList(bytes).ok());
  bytes[0] = 2;
  EXPECT_FALSE(DecodeMemberList(bytes + std::string(8, '\0')).ok());
}

TEST(DrawMemberId, IsTheDrawnNumberButNeverZero) {
  struct Tens final : runtime::Random {
    uint64_t Draw(std::string_view) override { return std::exchange(next, next + 10); }
    uint64_t next = 0;
  } random;
  EXPECT_EQ(DrawMemberId(random), NodeId(1));
  EXPECT_EQ(DrawMemberId(random), NodeId(10));
}

}  // namespace
}  // namespace lockstep::replica
