#include "sim/cluster/event_pairs.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "sim/cluster/result_json.h"
#include "sim/cluster/run.h"

namespace lockstep::sim {
namespace {

raft::Message MessageOfTerm(uint64_t term, raft::MessageBody body) {
  raft::Message message;
  message.term = raft::Term(term);
  message.body = std::move(body);
  return message;
}

EventPairs SomePairs() {
  EventPairs pairs;
  raft::AppendReply rejection;
  rejection.rejected = true;
  pairs.Count(raft::Role::kLeader, raft::Term(5), MessageOfTerm(4, rejection));
  pairs.Count(raft::Role::kCandidate, raft::Term(5), MessageOfTerm(6, raft::TimeoutNow{}));
  for (int i = 0; i < 6'000; ++i) {
    pairs.Count(raft::Role::kFollower, raft::Term(5), MessageOfTerm(5, raft::Heartbeat{}));
  }
  return pairs;
}

TEST(EventPairs, AMessageCountsUnderItsKindTheRoleAndTheRelationOfTerms) {
  EventPairs pairs = SomePairs();
  pairs.Add(SomePairs());
  const std::string table = pairs.Table();
  for (const char* line : {"append rejected  |     -     -     - |     -     -     - |     -     - "
                           "    - |     2     -     -\n",
                           "timeout now      |     -     -     - |     -     -     - |     -     - "
                           "    2 |     -     -     -\n",
                           "heartbeat        |     -   12k     - |     -     -     - |     -     - "
                           "    - |     -     -     -\n",
                           "3 of 156 pairs were reached\n"}) {
    EXPECT_TRUE(absl::StrContains(table, line)) << line << table;
  }
}

TEST(EventPairs, CrossFromAWorkerProcess) {
  RunResult result;
  result.pairs = SomePairs();
  EXPECT_EQ(FromJson(ToJson(result))->pairs.counts, result.pairs.counts);
}

}  // namespace
}  // namespace lockstep::sim
