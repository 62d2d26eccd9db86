// When the client repeats a transaction, against nodes that answer from a script.
#include "kv/partitions/client/client.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "kv/partitions/proto/limit_checks.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/proto/ranges.pb.h"
#include "kv/partitions/request_checks.h"
#include "net/system_devices.h"
#include "tests/framework/fiber/run_in_fiber.h"

namespace lockstep::ranges {
namespace {

using edge::GrpcCode;
using edge::GrpcOutcome;

edge::GrpcResult Failing(GrpcOutcome outcome, GrpcCode code, std::string message = "failed") {
  edge::GrpcResult result;
  result.outcome = outcome;
  result.code = code;
  result.message = std::move(message);
  return result;
}

edge::GrpcResult Answering(const google::protobuf::MessageLite& message) {
  edge::GrpcResult result = Failing(GrpcOutcome::kAnswered, GrpcCode::kOk, "");
  result.response = message.SerializeAsString();
  return result;
}

edge::GrpcResult CommittedAt(Stamp stamp) {
  v1::CommitResponse response;
  response.set_stamp(stamp);
  return Answering(response);
}

edge::GrpcResult OutcomeIs(v1::OutcomeResponse::Outcome outcome, Stamp stamp = 0) {
  v1::OutcomeResponse response;
  response.set_outcome(outcome);
  response.set_stamp(stamp);
  return Answering(response);
}

struct Exchange final {
  absl::StatusOr<Committed> committed;
  std::string calls;  // C for a commit, O for a question about its outcome
  std::set<std::string> ids;
};

absl::StatusOr<Committed> ByApply(Fiber& fiber, Client& client) {
  return client.Apply(fiber, {{Write::Op::kAdd, "k", "1"}});
}

absl::StatusOr<Committed> PastLocks(Fiber& fiber, Client& client) {
  uint64_t attempt = 0;
  Transaction transaction(MakeId(1, attempt), 1);
  transaction.Add("k", 1);
  return client.CommitPastLocks(fiber, transaction, [&] {
    transaction.set_id(MakeId(1, ++attempt));
    return absl::OkStatus();
  });
}

// One addition. The last answer is repeated.
Exchange AddWith(std::deque<edge::GrpcResult> answers, decltype(&ByApply) add = ByApply) {
  Exchange exchange;
  const auto call = [&](Fiber&, size_t, std::string_view method, const std::string& request,
                        MonoTime) {
    if (method == kBeginMethod) {
      v1::BeginResponse begun;
      begun.set_read_stamp(1);
      begun.set_transaction_id(MakeId(1, 0));
      return Answering(begun);
    }
    exchange.calls += method == kCommitMethod ? "C" : "O";
    if (method == kCommitMethod) exchange.ids.insert(Transaction::Parse(request).value().id());
    edge::GrpcResult answer = answers.front();
    if (answers.size() > 1) answers.pop_front();
    return answer;
  };
  RunInFiber([&](Fiber& fiber) {
    net::SystemRandom random;
    Client client({2, call}, random, {.patience = Seconds(1)});
    exchange.committed = add(fiber, client);
  });
  return exchange;
}

// A proxy says UNAVAILABLE also when the node has got the call.
edge::GrpcResult LostAnswer() { return Failing(GrpcOutcome::kAnswered, GrpcCode::kUnavailable); }

TEST(RangesClient, ACommitWhoseAnswerIsLostIsNotSentAgain) {
  const Exchange exchange = AddWith({LostAnswer(), OutcomeIs(v1::OutcomeResponse::COMMITTED, 7)});
  EXPECT_EQ(exchange.committed.value().stamp, 7);
  EXPECT_EQ(exchange.calls, "CO");
}

TEST(RangesClient, WhatNeverHappenedIsRepeatedUnderANewId) {
  const Exchange exchange =
      AddWith({LostAnswer(), OutcomeIs(v1::OutcomeResponse::NEVER),
               Failing(GrpcOutcome::kAnswered, GrpcCode::kAborted), CommittedAt(9)});
  EXPECT_EQ(exchange.committed.value().stamp, 9);
  EXPECT_EQ(exchange.calls, "COCC");
  EXPECT_EQ(exchange.ids.size(), 3u);
}

TEST(RangesClient, AnUnknownOutcomeIsReportedAndNotRepeated) {
  for (const edge::GrpcResult& answer : {LostAnswer(), OutcomeIs(v1::OutcomeResponse::TOO_OLD)}) {
    const Exchange exchange = AddWith({LostAnswer(), answer});
    EXPECT_TRUE(absl::IsDeadlineExceeded(exchange.committed.status()));
    EXPECT_EQ(exchange.calls.rfind('C'), 0u);
  }
}

TEST(RangesClient, ARefusalEndsIt) {
  const Exchange exchange = AddWith({Failing(GrpcOutcome::kAnswered, GrpcCode::kInvalidArgument)});
  EXPECT_TRUE(absl::IsInvalidArgument(exchange.committed.status()));
  EXPECT_EQ(exchange.calls, "C");
}

edge::GrpcResult RefusedAs(internal::Result::Code code) {
  internal::Result result;
  result.set_code(code);
  result.set_key("k: try again");
  return Failing(GrpcOutcome::kAnswered, GrpcCode::kAborted,
                 std::string(RefusalOf(Partition(), result).message()));
}

TEST(RangesClient, ACommitPassesLocksUnderNewIds) {
  const edge::GrpcResult locked = RefusedAs(internal::Result::LOCKED);
  const Exchange exchange = AddWith({locked, locked, CommittedAt(9)}, PastLocks);
  EXPECT_EQ(exchange.committed.value().stamp, 9);
  EXPECT_EQ(exchange.ids.size(), 3u);
  EXPECT_TRUE(IsLockConflict(AddWith({locked}, PastLocks).committed.status()));
}

TEST(RangesClient, OtherConflictsAreNotTakenForLocks) {
  for (const auto code : {internal::Result::CONFLICT, internal::Result::ABORTED}) {
    EXPECT_EQ(AddWith({RefusedAs(code), CommittedAt(9)}, PastLocks).calls, "C");
  }
}

TEST(RangesClient, AnOverwrittenSumOverflowsOnlyIfItDoesWithTheStoredValue) {
  v1::ReadResponse stored;
  stored.add_rows()->set_key("k");
  stored.mutable_rows(0)->set_value("-5");
  AddWith({Answering(stored)}, [](Fiber& fiber, Client& client) -> absl::StatusOr<Committed> {
    Transaction transaction(MakeId(1, 0), 1);
    transaction.Add("k", INT64_MAX);
    transaction.Add("k", 1);
    transaction.Put("k", "new");
    EXPECT_EQ(client.Get(fiber, transaction, "k").value_or(std::nullopt), (Row{"k", "new"}));
    return Committed();
  });
}

TEST(RangesTransaction, ReadsSeeItsWritesInTheirOrder) {
  Transaction transaction(MakeId(1, 0), 1);
  transaction.Add("a", 2);
  transaction.Put("b", "gone");
  transaction.Append({Write::Op::kDeleteRange, "b", "d"});
  transaction.Add("c", 1);
  transaction.Put("z", "outside");
  std::map<std::string, Row> rows = {{"a", {"a", "5", 1}}, {"c", {"c", "5", 1}}};
  ASSERT_TRUE(transaction.Overlay({"a", "e"}, rows).ok());
  EXPECT_EQ(rows, (std::map<std::string, Row>{{"a", {"a", "7"}}, {"c", {"c", "1"}}}));
  EXPECT_FALSE(transaction.Overwrites("a"));
  EXPECT_TRUE(transaction.Overwrites("c"));
  EXPECT_EQ(Transaction::Parse(transaction.Serialize()).value(), transaction);
}

}  // namespace
}  // namespace lockstep::ranges
