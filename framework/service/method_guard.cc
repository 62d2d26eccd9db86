#include "framework/service/method_guard.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/service/sample_crashes.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr Duration kRoutingLookPause = Seconds(1);
constexpr Duration kRoutingRetryPause = Milliseconds(20);
constexpr Duration kRoutingTimeout = Seconds(1);
// Slots keep serving while the main group has no quorum or takes no writes.
constexpr Duration kRoutingWaitMax = Seconds(3);

}  // namespace

bool MethodGuard::IsGuarded(std::string_view method) const {
  const Handlers handlers = groups_.handlers();
  return groups_.slots() > 0 ||
         handlers.TypeOf(internal::Storage::kCursor, method, handlers.version()) != nullptr;
}

void MethodGuard::Spawn(fiber::Scope& work) {
  const auto is_guarded = [this](const auto& method) { return IsGuarded(method.first); };
  if (std::ranges::none_of(groups_.handlers().all(Handlers::Kind::kMethod), is_guarded)) {
    compared_.Set();
    reconciled_.Set();
    return;
  }
  work.Spawn("service.routing", [this](Fiber& fiber) { Run(fiber); });
}

void MethodGuard::Run(Fiber& fiber) {
  // Without a map, no call reaches a slot.
  while (groups_.slots() > 0 && groups_.map().version == 0) groups_.map_changed().Wait(fiber);
  const MonoTime last_wait = fiber.now() + kRoutingWaitMax;
  for (;;) {
    if (Reconcile(fiber).ok() || fiber.now() >= last_wait) compared_.Set();
    fiber.SleepFor(compared_.is_set() ? kRoutingLookPause : kRoutingRetryPause);
  }
}

absl::Status MethodGuard::Reconcile(Fiber& fiber) {
  RETURN_IF_ERROR(Read(fiber, /*is_linearizable=*/false));
  if (reconciled_version_ == read_version_) return absl::OkStatus();
  // This replica may only be behind.
  if (!change_.empty()) RETURN_IF_ERROR(Read(fiber, /*is_linearizable=*/true));
  if (!change_.empty() && groups_.slots() == 0) {
    // Before that version, a member may not know the command. A service with slots has it.
    ASSIGN_OR_RETURN(const replica::ReplicaStatus status,
                     groups_.main().client().Status(fiber, fiber.now() + kRoutingTimeout));
    if (status.agreed_version < kCheckedValuesVersion) return absl::OkStatus();
  }
  // A program that differs must not add to the records.
  while (!change_.empty() && refused_.empty()) {
    RETURN_IF_ERROR(CheckSlotsAreOpen(fiber));
    const std::string proposed = change_;
    RETURN_IF_ERROR(
        groups_.main()
            .ProposeUpkeep(fiber, kStartCommand, proposed, fiber.now() + kRoutingTimeout)
            .status());
    marks::Reach({"slots.routes_recorded"});
    RETURN_IF_ERROR(Read(fiber, /*is_linearizable=*/false));
    if (change_ == proposed) return absl::AbortedError("another member has undone the change");
  }
  reconciled_version_ = read_version_;
  reconciled_.Set();
  return absl::OkStatus();
}

// A slot on another shard may yet refuse this program (routing_evidence.h). Its records would then
// shut the corrected program out.
absl::Status MethodGuard::CheckSlotsAreOpen(Fiber& fiber) {
  const MonoTime deadline = fiber.now() + kRoutingTimeout;
  for (uint32_t slot = 1; slot <= groups_.slots(); ++slot) {
    if (groups_.IsHere(slot))
      RETURN_IF_ERROR(groups_.local(slot).client().Term(fiber, deadline).status());
  }
  return absl::OkStatus();
}

absl::Status MethodGuard::Read(Fiber& fiber, bool is_linearizable) {
  const MonoTime deadline = fiber.now() + kRoutingTimeout;
  ASSIGN_OR_RETURN(std::string bytes,
                   is_linearizable ? groups_.main().Query(fiber, kRoutingQuery, "", deadline)
                                   : groups_.main().QueryStale(fiber, kRoutingQuery, "", deadline));
  if (bytes == read_bytes_) return absl::OkStatus();
  SampleCrashReport crash_report(fiber, groups_.handlers(), /*slot=*/0);
  return CatchStoreFailure([&] {
    const auto stored = Decoded<MethodRecords>(bytes);
    refused_ = stored.Check(groups_.handlers());
    change_ = stored.NextChange(groups_.handlers());
    read_version_ = stored.version;
    read_bytes_ = std::move(bytes);
    return absl::OkStatus();
  });
}

absl::Status MethodGuard::Check(Fiber& fiber, std::string_view method, MonoTime deadline) {
  if (!compared_.is_set() && IsGuarded(method) && !compared_.Wait(fiber, deadline))
    return absl::UnavailableError("the slots are being created, or this member is catching up");
  const auto refused = refused_.find(method);
  if (refused == refused_.end()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "this member's program does not match the stored schema: ", refused->second.problem,
      "; call another member, and see `lockstep doctor`"));
}

void MethodGuard::Examine(std::vector<Condition>& found) const {
  if (refused_.empty()) return;
  const Incompatibility& first = refused_.begin()->second;
  found.push_back({Condition::Severity::kCritical,
                   "type_mismatch",
                   "its program does not match the stored schema: " + first.problem,
                   {{"It refuses such calls. Restart it with the cluster's program. " +
                         first.way_out + ". Then check again.",
                     "lockstep doctor"}}});
}

}  // namespace lockstep::service
