#include "docs-memory/hub/file_purger.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/hub_machine.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/status_macros.h"
#include "lockstep/purge.h"

namespace lockstep::docs {
namespace {

constexpr Duration kPurgeLookPause = Milliseconds(200);
constexpr Duration kPurgeRetryPause = Seconds(2);
constexpr Duration kPurgeCallTimeout = Seconds(5);
// For the other members' reports. A member that is down must not keep the user in our files.
constexpr Duration kPurgeMembersPatience = Seconds(1);
// For waiting, such as for a backup. A compaction that is running is not interrupted.
constexpr Duration kPurgeTimeout = 6 * Seconds(3600);
// A purge rewrites the whole store. Erasures that follow it closely share the next one.
constexpr int64_t kPurgeRestFactor = 4;
constexpr Duration kPurgeRestMax = Seconds(3600);

}  // namespace

void FilePurger::ReportSeen(Fiber& fiber) {
  for (;; fiber.SleepFor(kPurgeLookPause))
    Report(fiber, {.seen = AwaitDue(fiber, &Due::seen).seen});
}

void FilePurger::Run(Fiber& fiber) {
  for (;; fiber.SleepFor(kPurgeLookPause)) {
    Due due = AwaitDue(fiber, &Due::purge);
    for (const MonoTime until = fiber.now() + kPurgeMembersPatience;
         due.settled < due.purge && fiber.now() < until;) {
      fiber.SleepFor(kPurgeLookPause);
      due = ReadDue(fiber).value_or(due);
    }
    const MonoTime begun = fiber.now();
    failure_ = PurgeFiles(fiber, group_, begun + kPurgeTimeout);
    // The report may wait for a quorum. An outage must not lengthen the rest before the next purge.
    const Duration took = fiber.now() - begun;
    if (failure_.ok()) Report(fiber, due);
    environment_.trace.Emit(
        failure_.ok() ? runtime::TraceLevel::kInfo : runtime::TraceLevel::kWarning, "hub.purge",
        {{"status", failure_.ToString()}, {"ms", took / Milliseconds(1)}});
    fiber.SleepFor(failure_.ok() ? std::min(took * kPurgeRestFactor, kPurgeRestMax)
                                 : kPurgeRetryPause);
  }
}

FilePurger::Due FilePurger::AwaitDue(Fiber& fiber, int64_t Due::*step) {
  for (;; fiber.SleepFor(kPurgeLookPause)) {
    const auto applied = group_.AwaitApplied(fiber, 0, fiber.now() + kPurgeCallTimeout);
    const auto due = ReadDue(fiber);
    if (!applied.ok() || !due.ok()) continue;
    if (due->purge == 0) failure_ = absl::OkStatus();
    if ((*due).*step != 0) return *due;
    group_.AwaitApplied(fiber, *applied + 1, fiber.now() + kPurgeRestMax).IgnoreError();
  }
}

absl::StatusOr<FilePurger::Due> FilePurger::ReadDue(Fiber& fiber) {
  const HubCall call{.what = "purge-due",
                     .token_hash = "",
                     .body = Document{{"member", HexOf(environment_.node.value())}}};
  ASSIGN_OR_RETURN(const std::string result,
                   group_.QueryLocally(fiber, Encode(call), fiber.now() + kPurgeCallTimeout));
  ASSIGN_OR_RETURN(const HubReply reply, DecodeReply(result));
  Fields fields(reply.body.view());
  const auto number = [&](const char* name) {
    return static_cast<int64_t>(fields.NumberOr(name, 0));
  };
  return Due{number("seen"), number("purge"), number("settled")};
}

void FilePurger::Report(Fiber& fiber, const Due& done) {
  const HubCall call{.what = "purged",
                     .token_hash = "",
                     .body = Document{{"member", HexOf(environment_.node.value())},
                                      {"seen", done.seen},
                                      {"purge", done.purge},
                                      {"settled", done.settled}}};
  // A lost report must not cost another purge.
  while (!group_.Propose(fiber, Encode(call), fiber.now() + kPurgeCallTimeout).ok())
    fiber.SleepFor(kPurgeLookPause);
}

void FilePurger::Examine(std::vector<Condition>& conditions) const {
  if (failure_.ok()) return;
  conditions.push_back(
      {Condition::Severity::kWarning,
       "erasure",
       absl::StrCat("this member's files still hold an erased user or a purged document: ",
                    failure_.message()),
       {{"The member tries again by itself. It needs as much free disk space as its store "
         "takes."}}});
}

}  // namespace lockstep::docs
