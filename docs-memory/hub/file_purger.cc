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
// For waiting, such as for a backup. A compaction that is running is not interrupted.
constexpr Duration kPurgeTimeout = 6 * Seconds(3600);
// A purge rewrites the whole store. Erasures that follow it closely share the next one.
constexpr int64_t kPurgeRestFactor = 4;
constexpr Duration kPurgeRestMax = Seconds(3600);

}  // namespace

void FilePurger::Run(Fiber& fiber) {
  for (;; fiber.SleepFor(kPurgeLookPause)) {
    const auto applied = group_.AwaitApplied(fiber, 0, fiber.now() + kPurgeCallTimeout);
    const auto due = ReadDue(fiber);
    if (!applied.ok() || !due.ok()) continue;
    if (*due == 0) {
      failure_ = absl::OkStatus();
      group_.AwaitApplied(fiber, *applied + 1, fiber.now() + kPurgeRestMax).IgnoreError();
      continue;
    }
    const MonoTime begun = fiber.now();
    failure_ = Purge(fiber, *due);
    const Duration took = fiber.now() - begun;
    environment_.trace.Emit(
        failure_.ok() ? runtime::TraceLevel::kInfo : runtime::TraceLevel::kWarning, "hub.purge",
        {{"status", failure_.ToString()}, {"ms", took / Milliseconds(1)}});
    fiber.SleepFor(failure_.ok() ? std::min(took * kPurgeRestFactor, kPurgeRestMax)
                                 : kPurgeRetryPause);
  }
}

absl::StatusOr<int64_t> FilePurger::ReadDue(Fiber& fiber) {
  const HubCall call{.what = "purge-due",
                     .token_hash = "",
                     .body = Document{{"member", HexOf(environment_.node.value())}}};
  ASSIGN_OR_RETURN(const std::string result,
                   group_.QueryLocally(fiber, Encode(call), fiber.now() + kPurgeCallTimeout));
  ASSIGN_OR_RETURN(const HubReply reply, DecodeReply(result));
  return static_cast<int64_t>(Fields(reply.body.view()).NumberOr("purge", 0));
}

absl::Status FilePurger::Purge(Fiber& fiber, int64_t number) {
  RETURN_IF_ERROR(PurgeFiles(fiber, group_, fiber.now() + kPurgeTimeout));
  const HubCall call{
      .what = "purged",
      .token_hash = "",
      .body = Document{{"member", HexOf(environment_.node.value())}, {"purge", number}}};
  // A lost report must not cost another purge.
  while (!group_.Propose(fiber, Encode(call), fiber.now() + kPurgeCallTimeout).ok())
    fiber.SleepFor(kPurgeLookPause);
  return absl::OkStatus();
}

void FilePurger::Examine(std::vector<Condition>& conditions) const {
  if (failure_.ok()) return;
  conditions.push_back(
      {Condition::Severity::kWarning,
       "erasure",
       absl::StrCat("this member's files still hold an erased user: ", failure_.message()),
       {{"The member tries again by itself. It needs as much free disk space as its store "
         "takes."}}});
}

}  // namespace lockstep::docs
