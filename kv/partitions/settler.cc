#include "kv/partitions/settler.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/mutants.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {
namespace {

// A lock that somebody waits for lasts about a millisecond if its gateway lives.
constexpr Duration kLockPatience = Seconds(1);
constexpr Duration kVoteQueryTimeout = Milliseconds(500);
constexpr Duration kRemoteLockPauseMax = Milliseconds(20);
constexpr Duration kSettleAgainPause = Milliseconds(200);
// The missing vote is in another partition, whose entries do not wake the waiter.
constexpr Duration kFirstVotePause = Microseconds(500);

}  // namespace

absl::StatusOr<Decision> Decide(const std::vector<absl::StatusOr<internal::Result>>& answers) {
  using internal::Result;
  absl::Status failure;
  bool is_aborted = false;
  bool is_too_old = false;
  Stamp stamp = 0;
  for (const absl::StatusOr<Result>& answer : answers) {
    if (!answer.ok()) {
      failure.Update(answer.status());
    } else if (answer->code() == Result::COMMITTED || answer->code() == Result::DONE) {
      return Decision{Decision::Kind::kCommitted, answer->stamp()};
    } else if (answer->code() == Result::VOTED) {
      const bool keeps_first = stamp != 0 && mutant::Enabled(mutant::kM445CommittedAtFirstVote);
      if (!keeps_first) stamp = std::max(stamp, answer->stamp());
    } else if (answer->code() == Result::ABORTED) {
      is_aborted = true;
    } else if (answer->code() == Result::TOO_OLD) {
      is_too_old = true;
    } else {
      failure.Update(absl::InternalError("a partition does not have the keys that its map says"));
    }
  }
  if (is_aborted) return Decision{Decision::Kind::kAborted};
  if (is_too_old) return Decision{Decision::Kind::kTooOld};
  if (!failure.ok()) return failure;
  return Decision{Decision::Kind::kCommitted, stamp};
}

void RefuseOtherCut(const google::protobuf::RepeatedPtrField<std::string>& anchors,
                    absl::StatusOr<internal::Result>& answer) {
  if (!answer.ok() || answer->code() != internal::Result::VOTED || answer->anchors().empty())
    return;
  if (!std::ranges::equal(anchors, answer->anchors())) answer->set_code(internal::Result::ABORTED);
}

absl::StatusOr<internal::Result> Settler::SettlePart(Fiber& fiber, const std::string& id,
                                                     const std::string& key, MonoTime deadline,
                                                     Partition& asked) {
  internal::Command command;
  command.mutable_settle()->set_id(id);
  command.mutable_settle()->set_key(key);
  for (const MonoTime begun = fiber.now();;) {
    ASSIGN_OR_RETURN(const Partition* const owner, partitions_.router().map()->Find(key));
    asked = *owner;
    auto result = partitions_.Propose(fiber, asked, command, deadline);
    if (!result.ok() || result->code() != internal::Result::MOVED) return result;
    if (!partitions_.router().AwaitChange(fiber, begun, deadline)) return StillMoving(asked);
  }
}

absl::StatusOr<Decision> Settler::SettleAll(Fiber& fiber, const std::string& id,
                                            const internal::Result& vote, MonoTime deadline) {
  // Even after a commit, because only its answer proves that a partition has the anchor.
  std::vector<Partition> asked(static_cast<size_t>(vote.anchors_size()));
  std::vector<absl::StatusOr<internal::Result>> answers(asked.size());
  std::vector<const Partition*> parts;
  const auto ask = [&](Fiber& own, size_t i) {
    answers[i] = SettlePart(own, id, vote.anchors(static_cast<int>(i)), deadline, asked[i]);
    RefuseOtherCut(vote.anchors(), answers[i]);
    if (answers[i].ok()) parts.push_back(&asked[i]);
  };
  InParallel(fiber, asked.size(), ask);
  // After a merge, one partition has several anchors, and it may admit only one request at a time.
  for (size_t i = 0; i < asked.size(); ++i) {
    if (absl::IsResourceExhausted(answers[i].status()) && fiber.now() < deadline) ask(fiber, i);
  }
  answers.emplace_back(vote);
  ASSIGN_OR_RETURN(const Decision decision, Decide(answers));
  // Votes of a committed transaction are kept until all its parts are resolved. So a vote that is
  // still open, beside a part that knows nothing any more, is one of an aborted transaction.
  ++(decision.stamp != 0 ? counts_.settled_committed : counts_.settled_aborted);
  concluder_.Add(
      id, decision.stamp, parts,
      parts.size() == asked.size() ? Concluder::Finish::kAtOnce : Concluder::Finish::kNever);
  return decision;
}

absl::StatusOr<Decision> Settler::Settle(Fiber& fiber, const std::string& id,
                                         const std::string& key, MonoTime deadline) {
  Partition asked;
  ASSIGN_OR_RETURN(const internal::Result first, SettlePart(fiber, id, key, deadline, asked));
  if (first.code() != internal::Result::VOTED) return Decide({first});
  return SettleAll(fiber, id, first, deadline);
}

absl::StatusOr<internal::Result> Settler::VoteOf(Fiber& fiber, const Partition& partition,
                                                 const std::string& id) {
  internal::Query query;
  query.set_vote_of(id);
  ASSIGN_OR_RETURN(internal::Answer answer,
                   partitions_.Read(fiber, partition, query, 0, fiber.now() + kVoteQueryTimeout));
  return std::move(*answer.mutable_result());
}

absl::Status Settler::SettleVote(Fiber& fiber, const Partition& partition, const std::string& id,
                                 MonoTime deadline) {
  ASSIGN_OR_RETURN(const internal::Result vote, VoteOf(fiber, partition, id));
  if (vote.code() == internal::Result::DONE) return absl::OkStatus();
  return SettleAll(fiber, id, vote, deadline).status();
}

bool Settler::HasAllVotes(Fiber& fiber, const Partition& partition, const std::string& holder) {
  const absl::StatusOr<internal::Result> vote = VoteOf(fiber, partition, holder);
  return vote.ok() && AllVotes(fiber, holder, *vote).has_value();
}

std::optional<Settler::Votes> Settler::AllVotes(Fiber& fiber, const std::string& id,
                                                const internal::Result& vote) {
  Votes votes;
  votes.map = partitions_.router().map();
  for (const std::string& anchor : vote.anchors()) {
    const absl::StatusOr<const Partition*> part = votes.map->Find(anchor);
    if (!part.ok()) return std::nullopt;
    absl::StatusOr<internal::Result> its = VoteOf(fiber, **part, id);
    if (!its.ok() || its->code() == internal::Result::DONE) {
      if (mutant::Enabled(mutant::kM475ResolvedWithoutAllVotes)) continue;
      return std::nullopt;
    }
    if (its->key() != anchor || !std::ranges::equal(its->anchors(), vote.anchors()))
      return std::nullopt;
    votes.parts.push_back(*part);
    votes.answers.push_back(std::move(its));
  }
  return votes;
}

bool Settler::FinishIfCommitted(Fiber& fiber, const Partition& partition, const std::string& id) {
  const absl::StatusOr<internal::Result> vote = VoteOf(fiber, partition, id);
  return vote.ok() && (vote->code() == internal::Result::DONE ||
                       ResolveIfCommitted(fiber, id, *vote, Concluder::Finish::kAtOnce));
}

bool Settler::ResolveIfCommitted(Fiber& fiber, const std::string& id, const internal::Result& vote,
                                 Concluder::Finish finish) {
  const std::optional<Votes> votes = AllVotes(fiber, id, vote);
  if (!votes) return false;
  const absl::StatusOr<Decision> decision = Decide(votes->answers);
  CHECK(decision.ok() && decision->kind == Decision::Kind::kCommitted);
  concluder_.Add(id, decision->stamp, votes->parts, finish);
  return true;
}

bool Settler::AwaitUnlocked(Fiber& fiber, const Partition& partition, const std::string& holder,
                            const std::string& waiter, MonoTime deadline) {
  ++counts_.lock_waits;
  concluder_.Hurry(partition);
  if (!waiter.empty() && waiter > holder && !HasAllVotes(fiber, partition, holder)) {
    return false;
  }
  replica::GroupClient group = partitions_.Group(partition);
  MonoTime settle_at = fiber.now() + kLockPatience;
  const MonoTime begun = fiber.now();
  bool is_resolving = false;
  while (fiber.now() < deadline) {
    const bool is_local = partitions_.router().IsLocal(partition.group);
    const absl::StatusOr<raft::Index> applied =
        is_local ? group.AwaitApplied(fiber, raft::Index(0), deadline) : raft::Index(0);
    const absl::StatusOr<internal::Result> vote = VoteOf(fiber, partition, holder);
    if (!applied.ok() || !vote.ok()) return false;
    if (vote->code() != internal::Result::VOTED) return true;
    if (fiber.now() >= settle_at) {
      SettleAll(fiber, holder, *vote, deadline).IgnoreError();
      settle_at = fiber.now() + kSettleAgainPause;
    }
    is_resolving = is_resolving || concluder_.Has(partition, holder) ||
                   ResolveIfCommitted(fiber, holder, *vote, Concluder::Finish::kLazily);
    concluder_.Hurry(partition);
    MonoTime until = std::min(deadline, settle_at);
    if (!is_resolving || !is_local)
      until = std::min(until, fiber.now() + kFirstVotePause + (fiber.now() - begun));
    if (is_local) {
      group.AwaitApplied(fiber, *applied + 1, until).IgnoreError();
    } else {
      fiber.SleepUntil(std::min(until, fiber.now() + kRemoteLockPauseMax));
    }
  }
  return false;
}

}  // namespace lockstep::ranges
