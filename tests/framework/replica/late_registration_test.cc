#include "framework/replica/late_registration.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "framework/store/memory_store.h"
#include "tests/framework/raft/solo.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

// Whether the registration of node 2's session 7 is left out, behind these entries.
bool IsLeftOut(const std::vector<std::string>& applied, const std::vector<std::string>& unapplied,
               uint64_t session_term = 2, uint64_t loaded_term = 1) {
  raft::testing::Solo solo;
  solo.Lead();
  store::MemoryStore store;
  const auto group = store.Group(GroupId(1));
  const auto rows = group->Begin();
  ClientSessions sessions;
  for (const std::string& payload : applied) {
    solo.Propose(payload);
    solo.Acknowledge(2);
    const Envelope registration = *DecodeEnvelope(payload);
    sessions.Register(registration.session, registration.owner, *rows);
  }
  for (const std::string& payload : unapplied) solo.Propose(payload);
  const auto reopens = [&](const std::string& payload) {
    return ReopensClosedSession(std::make_shared<const std::string>(payload),
                                raft::Term(session_term), sessions, raft::Term(loaded_term),
                                solo.raft);
  };
  EXPECT_FALSE(reopens(CommandOf(7, 1, "a"))) << "a request opens nothing";
  return reopens(RegistrationOf(7, 2));
}

TEST(LateRegistration, IsLeftOutWhereverTheSessionWasOpenedAndClosed) {
  const std::string opens = RegistrationOf(7, 2);
  const std::string closes = RegistrationOf(8, 2);
  EXPECT_TRUE(IsLeftOut({opens, closes}, {}));
  EXPECT_TRUE(IsLeftOut({opens}, {closes}));
  EXPECT_TRUE(IsLeftOut({}, {opens, CommandOf(7, 1, "a"), closes}));
}

TEST(LateRegistration, OfANewOrOpenSessionIsTaken) {
  const std::string opens = RegistrationOf(7, 2);
  EXPECT_FALSE(IsLeftOut({RegistrationOf(6, 2)}, {RegistrationOf(5, 2)}));
  EXPECT_FALSE(IsLeftOut({opens}, {RegistrationOf(8, 3), CommandOf(8, 1, "a")}));
  EXPECT_FALSE(IsLeftOut({RegistrationOf(6, 2)}, {opens}));
}

TEST(LateRegistration, IsLeftOutIfTheLoadedStateMayHoldTheSessionsWholeLife) {
  const std::string other = RegistrationOf(8, 2);
  EXPECT_TRUE(IsLeftOut({other}, {}, 3, 3));
  EXPECT_TRUE(IsLeftOut({other}, {}, 2, 3));
  EXPECT_FALSE(IsLeftOut({other}, {}, 4, 3));
  EXPECT_FALSE(IsLeftOut({RegistrationOf(8, 3)}, {}, 3, 3)) << "nothing can have closed it";
  EXPECT_FALSE(IsLeftOut({RegistrationOf(7, 2)}, {}, 3, 3)) << "it is open";
  EXPECT_FALSE(IsLeftOut({other}, {}, 0, 3)) << "an older sender names no term";
}

TEST(SessionTerm, StaysUntilTheSessionChanges) {
  SessionTerm term;
  EXPECT_EQ(term.Of(SessionId(7), raft::Term(2)), raft::Term(2));
  EXPECT_EQ(term.Of(SessionId(7), raft::Term(3)), raft::Term(2));
  EXPECT_EQ(term.Of(SessionId(8), raft::Term(3)), raft::Term(3));
}

TEST(LateRegistration, IsLeftOutWhileASnapshotOfItsTimeIsNotInstalled) {
  raft::Options options;
  options.self = NodeId(1);
  raft::InitialState initial;
  initial.hard_state.term = raft::Term(4);
  initial.configuration = raft::testing::Voters({1, 2, 3});
  initial.snapshot = {raft::Index(9), raft::Term(3), initial.configuration, 0};
  const raft::Raft raft(options, initial);
  store::MemoryStore store;
  ClientSessions sessions;
  const auto payload = std::make_shared<const std::string>(RegistrationOf(7, 2));
  for (const bool is_known : {false, true}) {
    if (is_known) sessions.Register(SessionId(7), NodeId(2), *store.Group(GroupId(1))->Begin());
    EXPECT_TRUE(ReopensClosedSession(payload, raft::Term(3), sessions, raft::Term(0), raft));
    EXPECT_FALSE(ReopensClosedSession(payload, raft::Term(4), sessions, raft::Term(0), raft));
  }
}

}  // namespace
}  // namespace lockstep::replica
