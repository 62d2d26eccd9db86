// Restarts, snapshots and the feed from the leader's files, through real replicas.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "framework/log/log_names.h"
#include "framework/log/log_repair.h"
#include "framework/members/keys.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/log_feed.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

using FeedEnds = std::vector<absl::StatusCode>;

void AddLearner(ReplicaGroup& group, uint64_t id) {
  CHECK(group.Do(1, [id](Fiber& fiber, Replica& replica) {
    const MemberStep step{MemberStep::Kind::kAdd, ReplicaGroup::MemberWithId(id, true)};
    return replica.ChangeMembers(fiber, {{step}}, kNoDeadline).ok() &&
           replica.AwaitPlace(fiber, NodeId(id), Replica::Place::kLearner, kNoDeadline);
  }));
}

TEST(GroupRecovery, ALogThatWasCutGoesOnFromTheStore) {
  ReplicaGroup group(1);
  ASSERT_EQ(group.Propose(1, "a"), "a");
  group[1].Compact();
  const raft::Index cut = group[1]->raft().snapshot().index;
  ASSERT_EQ(cut, group[1]->status().applied);
  group[1].LosePower();
  const int loads = group[1].heard["Load"];
  ASSERT_TRUE(group[1].Start().ok());
  EXPECT_EQ(group[1].heard["Load"], loads + 1);
  EXPECT_EQ(group[1]->raft().snapshot().index, cut);
  EXPECT_EQ(group.Propose(1, "b"), "ab");
}

TEST(GroupRecovery, ALostStateIsFetchedAndNotReadMeanwhile) {
  ReplicaGroup group(2);
  ASSERT_EQ(group.Propose(1, "a"), "a");
  group[2].Compact();
  group[2].LosePower();
  group[2].store = std::make_unique<store::MemoryStore>();
  ASSERT_TRUE(group[2].Start().ok());
  EXPECT_TRUE(group[2]->status().awaits_state);
  EXPECT_EQ(group[2].Text(), "<UNAVAILABLE>");
  EXPECT_EQ(group.Read(2, Consistency::kLinearizable, Seconds(5)), "a");
  EXPECT_EQ(group[1].feeds.size(), 1u);
  EXPECT_EQ(group.Propose(2, "b"), "ab");
}

void PutNonsense(GroupNode& node, const std::string& key) {
  RunInFiber([&](Fiber& fiber) {
    const auto rows = node.store->Group(ReplicaGroup::kId);
    auto change = rows->Begin();
    change->Put(machine::Column::kSystem, key, "nonsense");
    CHECK_OK(rows->Commit(fiber, std::move(change)));
  });
}

void PutMalformedSession(GroupNode& node) { PutNonsense(node, "S"); }

TEST(GroupRecovery, ARowThatOnlyApplyReadsStopsNeitherSenderNorReceiver) {
  for (const bool has_segments : {false, true}) {
    ReplicaGroup group(3, [&](ReplicaOptions& options) { options.has_segments = has_segments; });
    ASSERT_EQ(group.Propose(3, "a"), "a");
    PutNonsense(group[1], "malformed");
    group[3].Compact();
    group[3].LosePower();
    group[3].store = std::make_unique<store::MemoryStore>();
    ASSERT_TRUE(group[3].Start().ok());
    ASSERT_EQ(group.Propose(3, "b"), "ab");
    if (has_segments) {
      group.Join(4);
      AddLearner(group, 4);
    }
    // The only good state lags, and needs the logs of the others.
    group[2].is_connected = false;
    ASSERT_EQ(group.Propose(1, "c"), "abc");
    const auto pending = group.BeginProposal(1, "?", Seconds(20));
    group.Pass(Seconds(2));
    for (const uint64_t id : {1u, 3u}) {
      group[id].Compact();
      EXPECT_EQ(group[id].Text(), "<UNAVAILABLE>");
    }
    group[2].is_connected = true;
    EXPECT_EQ(ReplicaGroup::Shown(group.Finish(pending)), "abc?");
    EXPECT_EQ(group.Propose(3, "?"), "abc??");
    for (const uint64_t id : {1u, 3u}) {
      EXPECT_EQ(group[id].heard["replica.state_malformed"], 1);
      EXPECT_TRUE(group[id].ended.ok());
      group[id].Restart();
      EXPECT_EQ(group.Read(id, Consistency::kLinearizable, Seconds(5)), "abc??");
    }
  }
}

TEST(GroupRecovery, AnEntryThatNoMemberCanApplyCostsNoState) {
  ReplicaGroup group;
  ASSERT_EQ(group.Propose(1, "a"), "a");
  for (const uint64_t id : {1u, 2u, 3u}) {
    PutNonsense(group[id], "malformed");
    group[id].Compact();
  }
  const raft::Index index = group[1]->raft().last_index() + 1;
  ASSERT_EQ(group.Propose(1, "?"), "<DEADLINE_EXCEEDED>");
  const std::string token = SkipToken(ReplicaGroup::kId, group[1]->raft().EntryAt(index)).data();
  // A snapshot from before the entry proves nothing.
  const raft::Raft& core = group[3]->raft();
  group[3]->Receive(
      {NodeId(2), NodeId(3), core.term() + 1, raft::InstallSnapshot{core.snapshot()}});
  for (const uint64_t id : {1u, 2u, 3u}) {
    EXPECT_TRUE(group[id]->raft().state_lost());
    group[id].options.skip_entries = {token};
    group[id].Restart();
  }
  EXPECT_EQ(group.Propose(3, "b"), "ab");
}

TEST(GroupRecovery, AStateThatWasGivenUpIsDeletedWhenItsReplicaMovesAway) {
  ReplicaGroup group;
  const Placement elsewhere{.version = 1, .voters = {NodeId(1), NodeId(2)}};
  ASSERT_EQ(group.Propose(3, "a"), "a");
  group[3].options.newest_placement = [](Fiber&, MonoTime) { return Placement(); };
  group[3].options.newest_members = [](Fiber&, MonoTime) { return absl::UnavailableError(""); };
  group[3].Restart();
  for (const uint64_t id : {1u, 2u, 3u}) PutNonsense(group[id], "malformed");
  ASSERT_EQ(group.Propose(1, "?"), "<DEADLINE_EXCEEDED>");
  ASSERT_TRUE(group.Await([&] { return group[3]->raft().state_lost(); }));
  group[3]->SetPlacement(elsewhere);
  group[3].Compact();  // confirms the placement
  group[3].Compact();
  EXPECT_EQ(group[3].heard["replica.discarded"], 1);
  RunInFiber([&](Fiber& fiber) {
    const auto rows = group[3].store->Group(ReplicaGroup::kId);
    EXPECT_FALSE(rows->Snapshot()->Get(fiber, machine::Column::kSystem, "malformed").value());
  });
}

TEST(GroupRecovery, ArrivingSnapshotsAreDeletedWhenTheirReplicaMovesAway) {
  ReplicaGroup group;
  const Placement elsewhere{.version = 1, .voters = {NodeId(1), NodeId(2)}};
  group[3].options.newest_placement = [](Fiber&, MonoTime) { return Placement(); };
  group[3].options.newest_members = [](Fiber&, MonoTime) { return absl::UnavailableError(""); };
  group[3].Restart();
  ASSERT_EQ(group.Propose(3, "a"), "a");
  RunInFiber([&](Fiber& fiber) {
    SnapshotStore staged(group[3].disk, "snapshots");
    CHECK_OK(staged.Begin(fiber, ReplicaGroup::kId, raft::Index(900)).value()->Commit(fiber));
    CHECK_OK(staged.Begin(fiber, ReplicaGroup::kId, raft::Index(1000)).status());
  });
  const std::string partial = "snapshots/g4-1000.snap.tmp";
  const std::string complete = "snapshots/g4-900.snap";
  ASSERT_TRUE(group[3].disk.names.contains(partial) && group[3].disk.names.contains(complete));
  group[3]->SetPlacement(elsewhere);
  group[3].Compact();  // confirms the placement
  group[3].Compact();
  ASSERT_EQ(group[3].heard["replica.discarded"], 1);
  EXPECT_FALSE(group[3].disk.names.contains(partial));
  EXPECT_FALSE(group[3].disk.names.contains(complete));
}

TEST(GroupRecovery, ASoleVoterStopsAtAMalformedRow) {
  ReplicaGroup group(1);
  ASSERT_EQ(group.Propose(1, "a"), "a");
  PutNonsense(group[1], "malformed");
  group.BeginProposal(1, "?");
  EXPECT_TRUE(group.Await([&] { return absl::IsDataLoss(group[1].ended); }));
}

TEST(GroupRecovery, AMalformedSnapshotIsRejectedUntilAnotherLeaderSendsOne) {
  for (const bool has_segments : {false, true}) {
    ReplicaGroup group(3, [&](ReplicaOptions& options) { options.has_segments = has_segments; });
    GroupNode& node = group[3];
    ASSERT_EQ(group.Propose(3, "a"), "a");
    PutMalformedSession(group[1]);
    node.Compact();
    node.LosePower();
    node.store = std::make_unique<store::MemoryStore>();
    ASSERT_TRUE(node.Start().ok());
    // It still counts for the quorum, and entries queue up after the snapshot.
    group[2].is_connected = false;
    group.Pass(Milliseconds(500));
    ASSERT_EQ(group.Propose(1, "b"), "ab");
    ASSERT_TRUE(group.Await([&] { return node.heard["replica.snapshot_rejected"] == 2; }));
    EXPECT_EQ(node.Text(), "<UNAVAILABLE>");
    node.Restart();
    group[2].is_connected = true;
    ASSERT_TRUE(group.Await([&] { return node.heard["replica.snapshot_rejected"] == 3; }));
    group.MakeLeader(2);
    EXPECT_EQ(group.Propose(3, "c"), "abc");
    EXPECT_TRUE(node.ended.ok());
  }
}

TEST(GroupRecovery, MalformedRowsAreDeletedAtAStartOnlyIfAStagedSnapshotCoversThem) {
  ReplicaGroup group;
  GroupNode& node = group[3];
  ASSERT_EQ(group.Propose(3, "a"), "a");
  node.Compact();
  node.LosePower();
  PutMalformedSession(node);
  EXPECT_TRUE(absl::IsDataLoss(node.Start()));
  node.store = std::make_unique<store::MemoryStore>();
  group.Hold([](const Parcel& parcel) { return parcel.is_forward(); });
  ASSERT_TRUE(node.Start().ok());
  ASSERT_TRUE(group.Await([&] { return !node->status().awaits_state; }));
  node.LosePower();
  PutMalformedSession(node);
  ASSERT_TRUE(node.store->StartFlush().ok());
  ASSERT_TRUE(node.Start().ok());
  RunInFiber([&](Fiber& fiber) {
    EXPECT_FALSE(node.store->Group(ReplicaGroup::kId)->GetFlushed(fiber, "S")->has_value());
  });
  ASSERT_EQ(group.Propose(1, "b"), "ab");
  ASSERT_EQ(group.Read(3), "ab");
  node.LosePower();
  PutMalformedSession(node);
  EXPECT_TRUE(absl::IsDataLoss(node.Start()));
}

TEST(GroupRecovery, AConflictClearsOnlyAVerdictThatItExplains) {
  for (const bool is_earlier : {false, true}) {
    ReplicaGroup group(3, [](ReplicaOptions& options) { options.hashes_state = true; });
    GroupNode& node = group[3];
    ASSERT_EQ(group.Propose(3, "a"), "a");
    const raft::Index last = node->status().applied;
    const uint64_t outvoted = last.value() - (is_earlier ? 1 : 0);
    node.KeepJournal();
    node.journal->SetRun(ReplicaGroup::kId, {.outvoted = {outvoted, 1}});
    node.Restart();
    const raft::Term term = node->raft().term() + 1;
    node->Receive({NodeId(2), NodeId(3), term, raft::AppendRequest{last, term, last, {}}});
    ASSERT_EQ(node.heard["replica.conflict"], 1);
    node.Restart();
    EXPECT_EQ(node.journal->Of(ReplicaGroup::kId).run.outvoted.index, is_earlier ? outvoted : 0);
  }
}

TEST(GroupRecovery, ALostStateDoesNotBringTheFirstVotersBack) {
  ReplicaGroup group;
  const auto removal = group.Do(1, [](Fiber& fiber, Replica& replica) {
    const MemberStep step{MemberStep::Kind::kRemove, ReplicaGroup::MemberWithId(3)};
    return replica.ChangeMembers(fiber, {{step}}, kNoDeadline);
  });
  ASSERT_EQ(removal.value(), MemberRefusal::kNone);
  ASSERT_TRUE(group.Await([&] {
    return group[2]->raft().configuration().voters.size() == 2 &&
           !group[2]->raft().configuration().joint();
  }));
  for (const bool loses_state : {false, true}) {
    if (loses_state) group[2].Compact();
    group[2].LosePower();
    if (loses_state) group[2].store = std::make_unique<store::MemoryStore>();
    ASSERT_TRUE(group[2].Start().ok());
    EXPECT_EQ(group[2]->raft().configuration().voters.size(), 2u) << loses_state;
  }
}

TEST(GroupRecovery, TheOnlyVoterCannotFetchALostState) {
  ReplicaGroup group(1);
  group[1].Compact();
  group[1].LosePower();
  group[1].store = std::make_unique<store::MemoryStore>();
  EXPECT_TRUE(absl::IsDataLoss(group[1].Start()));
}

TEST(GroupRecovery, AStateThatTheLogDoesNotContainIsDamageUnlessTheLogWasMended) {
  ReplicaGroup group;
  ASSERT_EQ(group.Propose(1, "a"), "a");
  const raft::Index applied = group[3]->status().applied;
  group[3].LosePower();
  const auto lose_last = [](RecoveredGroup& log) { log.entries.pop_back(); };
  const auto replace_last = [](RecoveredGroup& log) { ++log.entries.back().term; };
  EXPECT_TRUE(absl::IsDataLoss(group[3].Start(lose_last)));
  EXPECT_TRUE(absl::IsDataLoss(group[3].Start(replace_last)));
  const absl::Status mended = group[3].Start([&](RecoveredGroup& log) {
    lose_last(log);
    log.hard_state.abstains = true;
  });
  ASSERT_TRUE(mended.ok());
  EXPECT_EQ(group[3]->raft().snapshot().index, applied);
  EXPECT_EQ(group[3]->raft().last_index(), applied);
  EXPECT_EQ(group.Propose(3, "b"), "ab");
}

TEST(GroupRecovery, ReplacedEntriesThatARepairBringsBackAreDroppedForGood) {
  ReplicaGroup group;
  GroupNode& node = group[1];
  node.is_connected = false;
  for (int i = 0; i < 20; ++i) group.BeginProposal(1, "x");
  const raft::Index stale_end = node->raft().last_index();
  const uint64_t replacing = node.log->segments().back().sequence + 1;
  node.LosePower();
  ASSERT_EQ(group.Propose(2, "a"), "a");
  node.is_connected = true;
  ASSERT_TRUE(node.Start().ok());
  ASSERT_EQ(group.Propose(1, "b"), "ab");
  const raft::Index applied = node->status().applied;
  ASSERT_LT(applied, stale_end);

  node.LosePower();
  node.disk.names.at(PathIn("wal", SegmentName(replacing)))->bytes[sizeof(SegmentHeader)] ^= 1;
  RunInFiber([&](Fiber& fiber) {
    CHECK_OK(RepairLog(fiber, node.disk, "wal", {ClusterId(7), NodeId(1), ShardId(0)}).status());
  });
  ASSERT_TRUE(node.Start().ok());
  // As any batch of the shard does, also one of another group.
  node.log->RecordCompactions();
  group.Settle();
  node.LosePower();
  const auto check_files = [&](const RecoveredGroup& log) {
    EXPECT_EQ(log.snapshot.index, applied);
    EXPECT_TRUE(log.entries.empty());
  };
  ASSERT_TRUE(node.Start(check_files).ok());
  EXPECT_EQ(node->raft().last_index(), applied);
  EXPECT_EQ(group.Propose(1, "c"), "abc");
}

// Node 3 misses entries of two terms, which the leader then has in its files alone.
class LogFeedTest : public testing::Test {
 protected:
  static constexpr size_t kAppendBytes = 1000;

  void Miss(char kind) {
    group_[3].is_connected = false;
    // As a shard does; a leader keeps files only for followers that it has seen behind.
    group_[1].log->KeepFor(ReplicaGroup::kId, raft::Index(0));
    for (const uint64_t leader : {2U, 1U}) {
      for (int i = 0; i < 20; ++i) CHECK(group_.Propose(1, kind + std::string(300, 'x')).empty());
      group_.MakeLeader(leader);
    }
    CHECK_EQ(group_.Propose(1, "a"), "a");
    group_[1].Compact();
    group_[3].is_connected = true;
  }
  // Notes the appends that carry entries to node 3, since its last refusal.
  void Watch(const std::function<bool(const Parcel&)>& loses) {
    group_.loses = [this, loses](const Parcel& parcel) {
      const auto* append = parcel.As<raft::AppendRequest>();
      if (append != nullptr && parcel.to == 3 && !append->entries.empty()) {
        appends_.push_back(*append);
      }
      const auto* reply = parcel.As<raft::AppendReply>();
      if (reply != nullptr && reply->rejected) appends_.clear();
      return loses && loses(parcel);
    };
  }
  static bool IsAcknowledgement(const Parcel& parcel) {
    const auto* reply = parcel.As<raft::AppendReply>();
    return parcel.from == 3 && reply != nullptr && !reply->rejected;
  }
  bool CatchesUp(Duration limit = Seconds(20)) {
    return group_.Await([&] { return group_[3].Text() == "a" && !group_[1].feeds.empty(); }, limit);
  }
  int Installations() { return group_[3].heard["replica.snapshot_installed"]; }

  std::vector<raft::AppendRequest> appends_;
  ReplicaGroup group_{
      3, [](ReplicaOptions& options) { options.raft.append_bytes_max = kAppendBytes; }};
};

TEST_F(LogFeedTest, EachEntryIsSentOnceInAppendsThatFit) {
  Miss('#');
  const raft::Index has = group_[3]->status().last_index;
  Watch({});
  ASSERT_TRUE(CatchesUp(Milliseconds(100)));
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kOk});
  EXPECT_EQ(Installations(), 0);
  raft::Index next = has + 1;
  for (const raft::AppendRequest& append : appends_) {
    EXPECT_EQ(append.prev_index + 1, next);
    EXPECT_EQ(append.commit, group_[1]->status().commit);
    size_t bytes = 0;
    for (const raft::Entry& entry : append.entries) bytes += entry.bytes();
    EXPECT_LE(bytes, kAppendBytes);
    next = append.entries.back().index + 1;
  }
  EXPECT_LT(appends_.size(), 30u) << "most appends carry two entries";
  EXPECT_EQ(group_.Propose(3, "b"), "ab");
}

TEST_F(LogFeedTest, AStateThatIsFarLessIsSentInstead) {
  Miss('.');
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kOutOfRange});
  EXPECT_EQ(Installations(), 1);
  EXPECT_EQ(group_.Propose(3, "b"), "ab");
}

TEST_F(LogFeedTest, ASnapshotAnswersTheRequestsThatItCovers) {
  group_.loses = [](const Parcel& parcel) { return parcel.to == 3; };
  const auto outcome = group_.BeginProposal(3, "#", Seconds(15));
  group_.loses = nullptr;
  Miss('.');
  group_.loses = &Parcel::is_forward;
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "");
  EXPECT_EQ(Installations(), 1);
}

TEST_F(LogFeedTest, EightAppendsAreUnderWayAndSilenceEndsInASnapshot) {
  Miss('#');
  Watch(IsAcknowledgement);
  ASSERT_TRUE(group_.Await([&] { return !appends_.empty(); }));
  const MonoTime began = group_.now();
  group_.Pass(Milliseconds(180));
  EXPECT_EQ(appends_.size(), 8u);
  group_.Pass(Milliseconds(40));
  EXPECT_EQ(appends_.size(), 16u);
  EXPECT_EQ(appends_[8].prev_index, appends_[0].prev_index);
  EXPECT_EQ(appends_[8].prev_term, appends_[0].prev_term);
  ASSERT_TRUE(group_.Await([&] { return !group_[1].feeds.empty(); }));
  EXPECT_EQ(group_[1].feeds[0], absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(group_.now() - began, (1 + 2 + 3 + 4 + 5 + 6) * Milliseconds(200));
  group_.loses = nullptr;
  EXPECT_TRUE(CatchesUp());
}

TEST_F(LogFeedTest, ItWaitsWhileTheFollowerMayBeInstallingALargeState) {
  ASSERT_TRUE(group_.Do(1, [&](Fiber& fiber, Replica&) {
    const auto rows = group_[1].store->Group(GroupId(99));
    auto ballast = rows->Begin();
    ballast->Put(machine::Column::kPrimary, "ballast", std::string(size_t{20} << 20, 'x'));
    return rows->Commit(fiber, std::move(ballast)).ok();
  }));
  Miss('#');
  Watch(IsAcknowledgement);
  group_.Pass(Seconds(15));
  group_.loses = nullptr;
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kOk});
}

// More losses in all than the feed has attempts, but it makes progress between them.
TEST_F(LogFeedTest, ItGoesOnBehindWhatWasAcknowledged) {
  Miss('#');
  MonoTime open_from;
  Watch([&](const Parcel& parcel) {
    if (parcel.to != 3 || parcel.As<raft::AppendRequest>() == nullptr) return false;
    if (parcel.As<raft::AppendRequest>()->entries.empty()) return false;
    if (group_.now() < open_from) return true;
    open_from = group_.now() + Milliseconds(100);
    return false;
  });
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kOk});
  EXPECT_EQ(Installations(), 0);
}

TEST_F(LogFeedTest, AnEntryThatIsLargerThanAnAppendGoesAlone) {
  group_[3].is_connected = false;
  ASSERT_EQ(group_.Propose(1, std::string(3 * kAppendBytes, '#')), "");
  Miss('#');
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kOk});
}

TEST_F(LogFeedTest, ItEndsWithTheLeadersTerm) {
  Miss('#');
  Watch(IsAcknowledgement);
  ASSERT_TRUE(group_.Await([&] { return !appends_.empty(); }));
  group_.MakeLeader(2);
  group_.Pass(Milliseconds(300));
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kAborted});
}

TEST_F(LogFeedTest, ASnapshotWakesWhoWaitsForAnIndexInIt) {
  const auto waiting = group_.Begin(3, [](Fiber& fiber, Replica& replica) {
    return replica.AwaitApplied(fiber, raft::Index(20), fiber.now() + Seconds(5));
  });
  Miss('.');
  EXPECT_TRUE(group_.Finish(waiting));
}

TEST_F(LogFeedTest, ASlowFollowerThatKeepsAnsweringGetsNothingTwice) {
  Miss('#');
  Watch([&](const Parcel& parcel) {
    if (IsAcknowledgement(parcel)) group_.held.push_back(parcel);
    return IsAcknowledgement(parcel);
  });
  for (int round = 0; round < 5; ++round) {
    group_.Pass(Milliseconds(150));
    for (const Parcel& parcel : std::exchange(group_.held, {})) group_.Deliver(parcel);
  }
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kOk});
  for (size_t i = 1; i < appends_.size(); ++i) {
    EXPECT_GT(appends_[i].prev_index, appends_[i - 1].prev_index);
  }
}

// The feed begins again, and one acknowledgement arrives while it reads what is gone by then.
TEST_F(LogFeedTest, AFailedReadOfWhatALateAnswerCoversDoesNotMatter) {
  Miss('#');
  group_.Hold(IsAcknowledgement);
  ASSERT_TRUE(group_.Await([&] { return !group_.held.empty(); }));
  group_[1].disk.hook = [&](const std::string& operation, const std::string&) {
    if (operation != "read" || group_.held.empty()) return absl::OkStatus();
    group_.Deliver(std::exchange(group_.held, {}).front());
    appends_.clear();
    Watch({});
    return absl::NotFoundError("gone");
  };
  const raft::Index acknowledged = group_.held.front().As<raft::AppendReply>()->index;
  ASSERT_TRUE(CatchesUp());
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kOk});
  EXPECT_EQ(appends_.at(0).prev_index, acknowledged);
}

TEST_F(LogFeedTest, NothingIsSentIfNobodyWantsIt) {
  Miss('#');
  Watch(IsAcknowledgement);
  ASSERT_TRUE(group_.Await([&] { return !appends_.empty(); }));
  appends_.clear();
  EXPECT_FALSE(group_.Do(1, [&](Fiber& fiber, Replica& replica) {
    return FeedFromLog(fiber, replica, *group_[1].log, NodeId(3), [] { return false; }).ok();
  }));
  EXPECT_TRUE(appends_.empty());
}

TEST_F(LogFeedTest, ANewMemberIsFedFromTheFirstEntryToTheLast) {
  Miss('#');
  AddLearner(group_, 4);
  ASSERT_EQ(group_.Propose(1, std::string(kAppendBytes, '#')), "");
  group_[1].Compact();
  group_.Join(4);
  ASSERT_TRUE(
      group_.Await([&] { return group_[4]->status().applied == group_[1]->status().applied; }));
  EXPECT_EQ(group_[4].heard["replica.snapshot_installed"], 0);
}

TEST(GroupRecovery, ALogThatWasBegunAnewBehindTheStateStartsThereNextTime) {
  ReplicaGroup group;
  const raft::Index applied = group[3]->status().applied;
  group[3].LosePower();
  CHECK_OK(group[3].Start([](RecoveredGroup& log) {
    log.entries.pop_back();
    log.hard_state.abstains = true;
  }));
  ASSERT_EQ(group.Propose(3, "a"), "a");
  group[3].Restart();
  EXPECT_EQ(group[3]->raft().snapshot().index, applied);
}

TEST(GroupRecovery, RowsWithSegmentsMoveToAFreshPrefixWithASnapshot) {
  ReplicaGroup group(3, [](ReplicaOptions& options) { options.has_segments = true; });
  const auto generation = [&] {
    return group.Do(3, [](Fiber& fiber, Replica& replica) {
      const auto row = replica.Snapshot()->Get(fiber, machine::Column::kSystem, kSegmentsKey);
      return DecodeSegments(row.value().value()).value().generation;
    });
  };
  ASSERT_EQ(group.Propose(1, "a"), "a");
  EXPECT_EQ(generation(), 1u);
  group[3].LosePower();
  ASSERT_EQ(group.Propose(1, std::string(8000, '.')), "");
  group[1].Compact();
  CHECK_OK(group[3].Start());
  ASSERT_EQ(group.Propose(3, "b"), "ab");
  EXPECT_EQ(generation(), 2u);
  group[3].Restart();
  EXPECT_EQ(group[3].Text(), "ab");
}

TEST(GroupRecovery, ALearnerFetchesALostStateFromTheOnlyVoter) {
  ReplicaGroup group(1);
  AddLearner(group, 2);
  group.Join(2);
  ASSERT_EQ(group.Propose(2, "a"), "a");
  group[2].Compact();
  group[2].LosePower();
  group[2].store = std::make_unique<store::MemoryStore>();
  ASSERT_EQ(group[2].Start(), absl::OkStatus());
  EXPECT_EQ(group.Read(2, Consistency::kLinearizable, Seconds(5)), "a");
}

TEST(GroupRecovery, TheLeadersFilesServeTheFollowerThatIsFurthestBehind) {
  ReplicaGroup group(5);
  group[1].log->KeepFor(ReplicaGroup::kId, raft::Index(0));
  for (const uint64_t id : {4U, 5U}) {
    group[id].is_connected = false;
    for (int i = 0; i < 5; ++i) ASSERT_EQ(group.Propose(1, std::string(3000, '#')), "");
  }
  group[1].Compact();
  group[4].is_connected = true;
  group.Pass(Seconds(1));
  EXPECT_EQ(group[1].feeds, FeedEnds{absl::StatusCode::kOk});
}

TEST_F(LogFeedTest, ItEndsWhenItsFollowerIsRemoved) {
  Miss('#');
  Watch(IsAcknowledgement);
  ASSERT_TRUE(group_.Await([&] { return !appends_.empty(); }));
  MemberList list = *group_[1]->members();
  list.members.pop_back();
  group_[1]->SetWanted(std::make_shared<const MemberList>(list));
  group_.Pass(Milliseconds(300));
  EXPECT_EQ(group_[1].feeds, FeedEnds{absl::StatusCode::kOk});
}

}  // namespace
}  // namespace lockstep::replica
