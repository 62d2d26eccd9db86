#include "framework/node/snapshots/snapshot_turns.h"

#include <gtest/gtest.h>

namespace lockstep::replica {
namespace {

constexpr NodeId kOne(1);
constexpr NodeId kOther(2);

SnapshotOrder Order(uint64_t group, NodeId to, uint64_t number = 1) {
  return {GroupId(group), to, raft::Term(1), number};
}

// The group whose turn it is; 0: nobody's.
uint64_t Next(SnapshotTurns& turns, NodeId to) {
  const std::optional<SnapshotOrder> order = turns.Next(to);
  return order ? order->group.value() : 0;
}

TEST(SnapshotTurns, AFewGoAtATimeInTheOrderInWhichTheyCame) {
  SnapshotTurns turns(2);
  for (const uint64_t group : {7, 5, 9, 6}) turns.Add(Order(group, kOne));
  EXPECT_EQ(Next(turns, kOne), 7u);
  EXPECT_EQ(Next(turns, kOne), 5u);
  EXPECT_EQ(Next(turns, kOne), 0u);
  turns.Done(kOne);
  EXPECT_EQ(Next(turns, kOne), 9u);
  EXPECT_EQ(Next(turns, kOne), 0u);
  turns.Done(kOne);
  turns.Done(kOne);
  EXPECT_EQ(Next(turns, kOne), 6u);
  EXPECT_EQ(Next(turns, kOne), 0u) << "that was the last one";
}

TEST(SnapshotTurns, WhoTakesNothingHoldsUpNobodyElse) {
  SnapshotTurns turns(1);
  turns.Add(Order(1, kOne));
  turns.Add(Order(2, kOne));
  turns.Add(Order(1, kOther));
  EXPECT_EQ(Next(turns, kOne), 1u);
  EXPECT_EQ(Next(turns, kOne), 0u);
  EXPECT_EQ(Next(turns, kOther), 1u);
}

TEST(SnapshotTurns, ANewerOrderHasThePlaceOfTheOneThatItReplaces) {
  SnapshotTurns turns(1);
  turns.Add(Order(1, kOne, 1));
  turns.Add(Order(2, kOne, 1));
  turns.Add(Order(1, kOne, 2));
  EXPECT_EQ(turns.Next(kOne)->number, 2u);
  turns.Done(kOne);
  EXPECT_EQ(Next(turns, kOne), 2u);
  turns.Done(kOne);
  EXPECT_EQ(Next(turns, kOne), 0u);
}

}  // namespace
}  // namespace lockstep::replica
