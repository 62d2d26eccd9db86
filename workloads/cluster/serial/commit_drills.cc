// Two-phase commits that lose messages, are abandoned, meet locks or outlive the history.
#include <map>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "kv/partitions/state/rows.h"
#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

using Outcome = v1::OutcomeResponse;
using Series = std::map<std::string, int64_t>;

// `changes` are without the prefix. The other series of the partitions must not change.
void ExpectMetrics(Rig& rig, Series changes, absl::FunctionRef<void()> work) {
  const std::string prefix = "lockstep_ranges_";
  Series before = rig.Metrics();
  work();
  for (const auto& [name, value] : rig.Metrics()) {
    // How timestamps are batched depends on timing.
    if (!name.starts_with(prefix) || name.ends_with("oracle_batches_total")) continue;
    const auto change = changes.extract(name.substr(prefix.size()));
    rig.Require(value - before[name] == (change ? change.mapped() : 0), "a metric is wrong: ", name,
                " changed by ", value - before[name]);
  }
  rig.Require(changes.empty(), "a metric is missing");
}

v1::ReadRequest ReadOfA(ranges::Stamp stamp = 0) {
  v1::ReadRequest request;
  request.add_keys("a");
  request.set_read_stamp(stamp);
  return request;
}

// Leaves the key "a" locked. The second participant has prepared only if `commits`.
v1::CommitRequest Abandon(Stage stage, bool commits) {
  Rig& rig = stage.rig;
  v1::CommitRequest request = stage.data.WriteInTwo();
  (commits ? rig.probes.lost_answers : rig.probes.lost_commands) = commits ? -1 : -2;
  rig.Expect(ranges::kCommitMethod, request, Code::kDeadlineExceeded, "outcome is unknown");
  rig.probes.lost_answers = rig.probes.lost_commands = 0;
  rig.fiber.SleepFor(kPromptly);
  return request;
}

// Each way must wait or retry until the lock is gone. `older` began before the lock's holder.
void WritePatiently(Stage stage, v1::CommitRequest older) {
  Rig& rig = stage.rig;
  const int way = rig.random.Below(5);
  if (way == 0) older.clear_transaction_id();
  if (way == 1) (older = stage.data.WriteInTwo()).mutable_writes()->RemoveLast();
  if (way <= 2) {
    stage.data.Send(older);
    return;
  }
  ranges::Client client(stage.data.Endpoints(), rig.host.random);
  ranges::Transaction transaction(stage.data.Begin().transaction_id(), 0);
  for (const v1::Write& write : older.writes()) transaction.Append(WriteOf(write));
  const auto renew = [&] {
    transaction.set_id(stage.data.Begin().transaction_id());
    return absl::OkStatus();
  };
  const auto committed = way == 3 ? client.Apply(rig.fiber, transaction.writes())
                                  : client.CommitPastLocks(rig.fiber, transaction, renew);
  rig.Require(committed.ok(), "the client gives up at a lock: ", committed.status().message());
  rig.Require(
      committed->results == PlainRows(stage.data.NoteCommit(older, committed->stamp).results()),
      "the client returns wrong results");
}

// The rows of all partitions at the rig's node.
size_t CountStoredRows(Stage stage) {
  Rig& rig = stage.rig;
  const auto count = [](Fiber& fiber, replica::Replica& replica) {
    size_t found = 0;
    for (const auto column : {ranges::kVersions, ranges::kOpenRows, ranges::kRecords}) {
      found += replica.Snapshot()->ReadRows(fiber, column, "", SIZE_MAX).value().size();
    }
    return found;
  };
  size_t rows = 0;
  for (size_t i = 0; i + 1 < stage.admin.bounds().size(); ++i) {
    rig.Inside(rig.machine().id(), stage.admin.first_partition() + i,
               [&](Fiber& own, replica::GroupClient group) {
                 rows += group.Ask(own, own.now() + rig.timeout, count).value();
               });
  }
  return rows;
}

// Each disk in turn is short of space for a sweep, so each partition's leader is.
void HoldThroughShortDisks(Stage stage) {
  Rig& rig = stage.rig;
  const ranges::Stamp stamp = stage.data.Begin().read_stamp();
  v1::HoldRequest hold;
  hold.set_name("consumer");
  hold.set_stamp(stamp);
  hold.set_ttl_seconds(3600);
  rig.Expect(ranges::kHoldMethod, hold, Code::kOk);
  stage.data.Send(stage.data.WriteInTwo());
  rig.fiber.SleepFor(Seconds(2));
  for (const auto& node : rig.cluster.nodes()) {
    rig.fiber.SleepFor(Milliseconds(200));
    node->disk().set_capacity(kDiskReserve);
    rig.fiber.SleepFor(Milliseconds(1300));
    node->disk().set_capacity(4 * kDiskReserve);
  }
  v1::ScanRequest scan;
  scan.set_read_stamp(stamp);
  rig.Stream(ranges::kScanMethod, scan.SerializeAsString());
  hold.set_release(true);
  rig.Expect(ranges::kHoldMethod, hold, Code::kOk);
}

}  // namespace

void CountInMetrics(Stage stage) {
  Rig& rig = stage.rig;
  ExpectMetrics(rig,
                {{"reads_total", 1},
                 {"lock_waits_total", 1},
                 {"conflicts_total", 1},
                 {R"(commits_total{parts="several"})", 1},
                 {R"(commits_total{parts="one"})", 2}},
                [&] {
                  v1::CommitRequest request = stage.data.WriteInTwo();
                  const ranges::Stamp before = stage.data.Begin().read_stamp();
                  stage.data.Send(request);
                  rig.Expect(ranges::kReadMethod, ReadOfA(), Code::kOk);
                  request.clear_transaction_id();
                  request.mutable_writes()->RemoveLast();
                  for (const auto op :
                       {v1::Write::DELETE, v1::Write::PUT_IF_ABSENT, v1::Write::PUT_IF_ABSENT}) {
                    request.mutable_writes(0)->set_op(op);
                    stage.data.Send(request);
                  }
                  request.set_read_stamp(before);
                  request.add_read_keys("a");
                  stage.data.Send(request);
                  rig.AwaitRest(Milliseconds(200));
                });
}

void ResolveWithNextWrite(Stage stage) {
  v1::CommitRequest request = stage.data.WriteInTwo();
  stage.data.Send(request);
  request.Clear();
  request.add_writes()->set_key("a-other");
  stage.data.Send(request);
  stage.rig.Require(stage.rig.StatusOf(stage.admin.first_partition()).locks() == 0,
                    "a resolution does not go with the next write");
}

void LoseOneMessage(Stage stage) {
  Rig& rig = stage.rig;
  v1::CommitRequest request = stage.data.WriteInTwo();
  request.set_sent_once(rig.random.Chance(50));
  if (rig.random.Chance(30)) request.mutable_writes()->RemoveLast();
  const int which = rig.random.Below(request.writes_size());
  if (rig.random.Chance(50)) {
    rig.probes.lost_answers = 1 << which;
    stage.data.Send(request);
    return;
  }
  rig.probes.lost_commands = 1 << which;
  const auto result = rig.Expect(ranges::kCommitMethod, request, Code::kUnavailable,
                                 ") did not answer in time; nothing happened");
  rig.Require(
      absl::StrContains(result.message,
                        absl::StrCat("partition ", stage.admin.first_partition().value())) ==
          (which == 0),
      "an error names a wrong partition");
  rig.AwaitRest(kPromptly);
  if (!request.sent_once()) rig.Expect(ranges::kCommitMethod, request, Code::kAborted, "given up");
}

void AbandonCommit(Stage stage) {
  Rig& rig = stage.rig;
  const bool commits = rig.random.Chance(50);
  const int locks = commits ? 2 : 1;
  v1::CommitRequest request;
  ExpectMetrics(rig,
                {{"unknown_outcomes_total", 1}, {"open_locks", locks}, {"unfinished_votes", locks}},
                [&] { request = Abandon(stage, commits); });
  const GroupStatus status = rig.StatusOf(stage.admin.first_partition());
  rig.Require(status.locks() == 1 && status.unfinished_votes() == 1, "the status hides a lock");
  rig.ChooseNode();
  const auto outcome = commits ? Outcome::COMMITTED : Outcome::NEVER;
  const int way = rig.random.Below(3);
  if (way == 0) {
    rig.fiber.SleepFor(Milliseconds(1800));
    rig.Require(rig.StatusOf(stage.admin.first_partition()).locks() == 1,
                "a leader recovers a young transaction");
    rig.AwaitRest(Seconds(3));
  } else if (way == 1) {
    // A reader resolves a committed transaction at once, and gives another one a second.
    const Duration usual = std::exchange(rig.timeout, Milliseconds(200));
    rig.Expect(ranges::kReadMethod, ReadOfA(), commits ? Code::kOk : Code::kUnavailable,
               commits ? "" : "is locked");
    rig.timeout = Milliseconds(1500);
    rig.Expect(ranges::kReadMethod, ReadOfA(), Code::kOk);
    rig.timeout = usual;
  } else {
    const std::string settles =
        absl::StrCat("settles_total{outcome=\"", commits ? "committed" : "aborted", "\"}");
    v1::CommitRequest first = request;
    first.mutable_writes()->RemoveLast();
    ExpectMetrics(rig, {{settles, 1}, {"open_locks", -locks}, {"unfinished_votes", -locks}}, [&] {
      stage.data.ExpectOutcome(first, outcome);
      rig.AwaitRest(Milliseconds(200));
    });
  }
  const ranges::Stamp stamp = stage.data.ExpectOutcome(request, outcome);
  if (commits) stage.data.NoteCommit(request, stamp);
}

void WriteBehindLock(Stage stage) {
  Rig& rig = stage.rig;
  const v1::CommitRequest older = stage.data.WriteInTwo();
  v1::OutcomeRequest abort;
  abort.set_transaction_id(Abandon(stage, /*commits=*/false).transaction_id());
  abort.set_key("a");
  rig.ChooseNode();
  // Wait-die: a younger transaction with locks of its own gives way.
  rig.Expect(ranges::kCommitMethod, stage.data.WriteInTwo(), Code::kAborted,
             "has locked the key \"a\"");
  const MonoTime began = rig.fiber.now();
  fiber::Scope owner(rig.host.scheduler);
  owner.Spawn("serial.abort", [&](Fiber& own) {
    own.SleepFor(kPromptly);
    rig.channels.front().Call(own, ranges::kOutcomeMethod, abort.SerializeAsString());
  });
  WritePatiently(stage, older);
  rig.Require(rig.fiber.now() - began < Milliseconds(300),
              "a writer waits for a lock that is gone");
}

void ExhaustClient(Stage stage) {
  Rig& rig = stage.rig;
  std::vector<edge::GrpcResult> answers(
      kNodes, {Code::kUnavailable, "down", edge::GrpcOutcome::kNeverSent, ""});
  size_t calls = 0;
  const auto call = [&](Fiber&, size_t node, std::string_view, const std::string&, MonoTime) {
    rig.Require(++calls < 30, "the client retries without pauses");
    return answers[node];
  };
  const Duration patience = rig.random.Chance(50) ? kPromptly : Duration(0);
  ranges::Client client({kNodes, call}, rig.host.random, {.patience = patience});
  ranges::Transaction transaction(ranges::MakeId(1, 1), 1);
  rig.Require(client.Commit(rig.fiber, transaction).ok(), "a read-only commit needs a node");
  transaction.Delete("a");
  const auto commit = [&] { return client.Commit(rig.fiber, transaction).status(); };
  rig.Require(absl::IsUnavailable(commit()) && calls == kNodes,
              "the client does not try each node once");
  answers[1] = {Code::kUnavailable, "no leader; nothing happened", edge::GrpcOutcome::kAnswered,
                ""};
  rig.Require(commit().message() == answers[1].message, "the client hides a refusal");
  answers[2].outcome = edge::GrpcOutcome::kUnknown;
  const MonoTime began = rig.fiber.now();
  rig.Require(commit() == absl::DeadlineExceededError("the outcome is unknown: no leader"),
              "the client hides an unknown outcome");
  rig.Require(rig.fiber.now() - began >= patience, "the client gives up early");
  for (const char* junk : {"", "\xff"}) {
    answers.assign(kNodes, {Code::kOk, "", edge::GrpcOutcome::kAnswered, junk});
    rig.Require(absl::IsInternal(client.Begin(rig.fiber).status()) &&
                    absl::IsInternal(client.GetRange(rig.fiber, transaction, {}).status()),
                "the client accepts a malformed answer");
  }
  rig.Require(!client.Read(rig.fiber, {"a"}).ok() && !commit().ok(),
              "the client accepts a malformed answer");
  answers.assign(kNodes, {Code::kOutOfRange, "too old", edge::GrpcOutcome::kAnswered, ""});
  calls = 0;
  rig.Require(absl::IsOutOfRange(client.Apply(rig.fiber, transaction.writes()).status()) &&
                  (calls > 1) == (patience > Duration(0)),
              "the client mishandles an expired transaction");
  transaction.Put("b", std::string(ranges::kTransactionBytesMax, 'v'));
  rig.Require(absl::IsInvalidArgument(commit()), "the client sends a transaction above the limit");
}

void ExpireHistory(Stage stage) {
  Rig& rig = stage.rig;
  v1::CommitRequest old = stage.data.WriteInTwo();
  old.set_sent_once(false);
  stage.data.Send(old);
  const v1::CommitRequest unsent = stage.data.WriteInTwo();
  const v1::ReadRequest past = ReadOfA(stage.data.Begin().read_stamp());
  stage.data.Send(stage.data.WriteInTwo());
  const int history = 2 + rig.random.Below(2);
  stage.admin.Set("partitions/history-seconds", history);
  rig.fiber.SleepFor(Seconds(history) - Milliseconds(200));
  rig.Expect(ranges::kReadMethod, past, Code::kOk);
  rig.Expect(ranges::kCommitMethod, unsent, Code::kOutOfRange, "too long ago");
  if (history == 2) HoldThroughShortDisks(stage);
  rig.Within(Seconds(10), "old versions or records are not swept",
             [&] { return CountStoredRows(stage) == stage.data.Rows({}, ranges::kNewest).size(); });
  stage.admin.Set("partitions/history-seconds", 3600);
  rig.fiber.SleepFor(Milliseconds(500));
  stage.data.ForgetPast();

  const auto too_old = rig.Expect(ranges::kReadMethod, past, Code::kOutOfRange, "is older than");
  rig.Require(too_old.message.find('"') == std::string::npos,
              "an error shows the bounds of a partition");
  v1::ScanRequest scan;
  scan.set_read_stamp(past.read_stamp());
  rig.Stream(ranges::kScanMethod, scan.SerializeAsString(), Code::kOutOfRange);
  // It has committed, so no answer may say that it has not.
  stage.data.ExpectOutcome(old, Outcome::TOO_OLD);
  rig.Expect(ranges::kCommitMethod, old, Code::kDeadlineExceeded, "older than the history");
  ranges::Client client(stage.data.Endpoints(), rig.host.random);
  const auto outcome =
      client.AskOutcome(rig.fiber, ranges::Transaction::Parse(old.SerializeAsString()).value());
  rig.Require(absl::IsOutOfRange(outcome.status()), "the client invents a forgotten outcome");
}

}  // namespace lockstep::serial
