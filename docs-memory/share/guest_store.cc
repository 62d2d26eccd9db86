#include "docs-memory/share/guest_store.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/error.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::share {

absl::Status GuestStore::HostOnly() {
  return Error(ErrorCode::kStoreInUse, "", "",
               "only the process that serves the store can do this");
}

absl::Status GuestStore::Refresh(Fiber& fiber) {
  ASSIGN_OR_RETURN(status_, shared_.Ask(fiber, GetStatus()));
  ASSIGN_OR_RETURN(state_, shared_.Newest(fiber));
  status_.catalog = state_->catalog;
  return absl::OkStatus();
}

absl::StatusOr<WriteResult> GuestStore::Write(Fiber& fiber, Operation operation) {
  if (operation.kind >= Operation::Kind::kSyncEnable) return HostOnly();
  const Durability durability = operation.options.durability;
  return Send(fiber, {std::move(operation)}, std::nullopt, durability);
}

absl::StatusOr<WriteResult> GuestStore::WriteBatch(Fiber& fiber, std::vector<Operation> operations,
                                                   Durability durability, BatchMode mode) {
  return Send(fiber, std::move(operations), mode, durability);
}

absl::StatusOr<WriteResult> GuestStore::Send(Fiber& fiber, std::vector<Operation> operations,
                                             std::optional<BatchMode> batch,
                                             Durability durability) {
  const bool is_idempotent = !batch && operations[0].kind == Operation::Kind::kCreateIndex;
  absl::StatusOr<WriteResult> result =
      shared_.Write(fiber, std::move(operations), batch, durability);
  const bool changed_nothing =
      result.ok() ? result->sequence == 0
                  : batch == BatchMode::kAtomic && Is(result.status(), ErrorCode::kRevMismatch);
  if (!is_idempotent && !changed_nothing) has_written_ = true;
  if (Is(result.status(), ErrorCode::kOutcomeUnknown)) return result;
  // The outcome of the write stands, even if the host cannot be reached now.
  status_.health.Update(Refresh(fiber));
  return result;
}

void GuestStore::WaitForChange(Fiber& fiber, Sequence sequence, MonoTime deadline) {
  do {
    const Duration wait = std::clamp<Duration>(deadline - fiber.now(), Milliseconds(1), Seconds(1));
    const auto newest =
        shared_.Ask(fiber, AwaitChange{sequence, static_cast<uint32_t>(wait / Milliseconds(1))});
    status_.health.Update(newest.ok() ? Refresh(fiber) : newest.status());
  } while (status_.health.ok() && state_->state.sequence <= sequence && fiber.now() < deadline);
}

}  // namespace lockstep::docs::share
