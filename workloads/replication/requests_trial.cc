// A node's own session, without a replica. Whatever else happens before a caller wakes, it must get
// the first verdict on its request. No request may leave the session's window.
#include <optional>

#include "framework/replica/proposals.h"
#include "framework/store/memory_store.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using replica::Admission;
using replica::ClientSessions;

constexpr uint64_t kRequestSteps = 60;

void CheckFirstVerdictStands(Trial& trial, Fiber& fiber) {
  replica::Proposals proposals(SessionId(1), NodeId(1));
  absl::Status answer = absl::UnknownError("none");
  fiber::Scope caller(fiber.scheduler());
  caller.Spawn("caller", [&](Fiber& own) {
    answer = proposals.Propose(own, "command", own.now() + Seconds(1)).status();
  });
  fiber.Yield();
  std::optional<absl::StatusCode> verdict;
  uint64_t copies = 0;  // that may be in a log
  const auto apply = [&](Admission admission, absl::StatusCode code) {
    std::vector<replica::AppliedRequest> applied = {
        {SessionId(1), RequestNumber(1), admission, ""}};
    proposals.OnApplied(applied);
    verdict = verdict.value_or(code);
  };
  for (int event = 0; event < 6; ++event) {
    const uint64_t kind = trial.Below(8);
    if (kind == 0) apply(Admission::kNew, absl::StatusCode::kOk);
    if (kind == 1) apply(Admission::kUnknownSession, absl::StatusCode::kAborted);
    if (kind == 2) apply(Admission::kStale, absl::StatusCode::kInternal);
    if (kind == 3) proposals.ResendAll();
    if (kind == 4 || kind == 5) {
      for (const wire::ForwardItem& item : proposals.TakeUnsent(fiber.now(), SIZE_MAX).items) {
        if (item.number == RequestNumber(0)) continue;
        trial.Expect(!verdict, "a request is sent after its verdict");
        ++copies;
      }
    }
    if (kind < 6) continue;
    const bool is_overloaded = kind == 6;
    proposals.OnRefused({RequestNumber(1)}, is_overloaded);
    copies -= std::min<uint64_t>(copies, 1);
    if (is_overloaded && copies == 0)
      verdict = verdict.value_or(absl::StatusCode::kResourceExhausted);
  }
  fiber.SleepFor(Seconds(2));
  trial.ExpectCode(answer, verdict.value_or(absl::StatusCode::kDeadlineExceeded), "a request");
}

// One request stays unanswered while others come and go. Upkeep gets the window's last numbers.
void CheckSessionWindow(Trial& trial, Fiber& fiber) {
  using enum machine::Purpose;
  replica::Proposals proposals(SessionId(1), NodeId(1));
  fiber::Scope caller(fiber.scheduler());
  caller.Spawn("caller",
               [&](Fiber& own) { proposals.Propose(own, "", kNoDeadline).IgnoreError(); });
  fiber.Yield();
  uint64_t taken = 1;
  const auto fill = [&](machine::Purpose purpose) {
    while (taken <= ClientSessions::kWindowMax &&
           absl::IsDeadlineExceeded(proposals.Propose(fiber, "", fiber.now(), purpose).status()))
      ++taken;
  };
  fill(kRequest);
  trial.Expect(taken == ClientSessions::kWindowMax - limits::kPendingUpkeepMax, "a window takes ",
               taken, " requests");
  fill(kUpkeep);
  trial.Expect(taken == ClientSessions::kWindowMax, "a window takes ", taken, " with upkeep");
}

// Each restart of a node closes a session. Only the latest ones are remembered.
void CheckClosedSessions(Trial& trial) {
  store::MemoryStore store;
  const auto group = store.Group(GroupId(1));
  const auto rows = group->Begin();
  ClientSessions sessions;
  for (uint64_t id = 1; id <= 300; ++id) sessions.Register(SessionId(id), NodeId(1), *rows);
  trial.Expect(sessions.WasClosed(SessionId(299)) && !sessions.WasClosed(SessionId(1)),
               "the wrong closed sessions are remembered");
}

}  // namespace

void TryRequests(Trial& trial) {
  Host(trial).RunProcess([&](Fiber& fiber, runtime::Environment&) {
    if (trial.OneIn(3)) CheckSessionWindow(trial, fiber);
    CheckClosedSessions(trial);
    for (const uint64_t last = trial.step() + kRequestSteps; trial.NextStep(last);)
      CheckFirstVerdictStands(trial, fiber);
  });
}

}  // namespace lockstep::replication
