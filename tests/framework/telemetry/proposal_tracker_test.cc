#include "framework/replica/proposal_tracker.h"

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "framework/members/envelope.h"
#include "framework/telemetry/request_report.h"

namespace lockstep::replica {
namespace {

// One proposal waits from time 0.
class ProposalTrackerTest : public testing::Test, public runtime::Clock {
 protected:
  static constexpr SessionId kOwn{1};
  static constexpr SessionId kOther{2};
  static constexpr RequestNumber kNumber{7};

  ProposalTrackerTest() {
    scope_.Spawn("proposal", [this](Fiber& fiber) {
      fiber.set_timeline(&timeline_);
      ProposalTracker::Ticket ticket(&tracker_, fiber);
      ticket.Track(kOwn, kNumber);
      fiber.SleepUntil(kNoDeadline);
    });
    scheduler_.RunReady();
  }

  MonoTime Monotonic() override { return now_; }
  WallTime Wall() override { return {}; }

  ProposalTracker& At(int64_t ns) {
    now_ = {ns};
    return tracker_;
  }
  static raft::Persist Write(uint64_t id, uint64_t index, SessionId session) {
    raft::Entry entry;
    entry.index = raft::Index(index);
    entry.kind = raft::EntryKind::kCommand;
    entry.payload = std::make_shared<std::string>(
        EncodeEnvelope({EnvelopeKind::kCommand, session, kNumber, {}, {}, "x"}));
    return {raft::WriteId(id), {}, {entry}, {}};
  }
  // Ends the proposal, and returns each stage with its end.
  std::string EndAt(int64_t ns) {
    now_ = {ns};
    scope_.Cancel();
    std::string text;
    for (const auto& one : timeline_.intervals())
      absl::StrAppend(&text, telemetry::StageName(one.stage), " ", one.end.ns, ";");
    return text;
  }

  MonoTime now_;
  ProposalTracker tracker_{*this, GroupId(1)};
  runtime::Timeline timeline_{*this, /*is_sampled=*/true};
  fiber::Scheduler scheduler_;
  fiber::Scope scope_{scheduler_};
};

TEST_F(ProposalTrackerTest, FollowsOnlyItsOwnEntry) {
  At(1).OnForward({{kNumber, nullptr}});
  At(2).OnPersist(Write(1, 10, kOther));
  At(3).OnPersist(Write(2, 11, kOwn));
  At(4).OnDurable(raft::WriteId(1));
  At(5).OnDurable(raft::WriteId(2));
  At(6).OnCommit(raft::Index(10));
  At(7).OnCommit(raft::Index(11));
  EXPECT_EQ(EndAt(8), "queue 1;forward 3;fsync 5;quorum 7;apply 8;");
}

TEST_F(ProposalTrackerTest, ASlowDiskIsNotBlamedOnTheQuorum) {
  At(1).OnPersist(Write(1, 10, kOwn));
  At(2).OnCommit(raft::Index(10));
  At(7).OnDurable(raft::WriteId(1));
  EXPECT_EQ(EndAt(8), "queue 1;fsync 7;quorum 7;apply 8;");
}

TEST_F(ProposalTrackerTest, AReplacedEntryStillWaitsForAQuorum) {
  At(1).OnPersist(Write(1, 10, kOwn));
  At(2).OnDurable(raft::WriteId(1));
  At(3).OnPersist(Write(2, 10, kOther));
  At(4).OnCommit(raft::Index(10));
  At(5).OnForward({{kNumber, nullptr}});
  At(6).OnPersist(Write(3, 11, kOwn));
  At(7).OnCommit(raft::Index(11));
  EXPECT_EQ(EndAt(8), "queue 1;fsync 2;quorum 7;apply 8;");
  EXPECT_EQ(timeline_.intervals().back().index, 11u);
}

TEST_F(ProposalTrackerTest, AnAbandonedProposalEndsInItsStage) {
  At(1).OnPersist(Write(1, 10, kOwn));
  EXPECT_EQ(EndAt(8), "queue 1;fsync 8;");
  At(9).OnDurable(raft::WriteId(1));
  At(9).OnCommit(raft::Index(10));
  EXPECT_EQ(timeline_.intervals().size(), 2u);
}

}  // namespace

}  // namespace lockstep::replica
