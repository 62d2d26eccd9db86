// GuestStore: the interface of Store for one piece of work in a guest.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_GUEST_STORE_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_GUEST_STORE_H_

#include <optional>
#include <string>
#include <vector>

#include "docs-memory/share/shared_store.h"
#include "docs-memory/store/store.h"

namespace lockstep::docs::share {

// state() and status() cannot suspend, so they are as of Refresh or the last write, Sync or wait.
// Calls that work on the files, and the operations of sync, fail with E_STORE_IN_USE.
class GuestStore final : public Store {
 public:
  // Both outlive it.
  GuestStore(runtime::Environment& environment, SharedStore& shared)
      : environment_(environment), shared_(shared) {}

  // Must succeed once before any other call.
  absl::Status Refresh(Fiber& fiber);
  // Whether running the work again could repeat a change.
  bool has_written() const { return has_written_; }

  absl::StatusOr<WriteResult> Write(Fiber& fiber, Operation operation) override;
  absl::StatusOr<WriteResult> WriteBatch(Fiber& fiber, std::vector<Operation> operations,
                                         Durability durability, BatchMode mode) override;
  absl::Status Sync(Fiber& fiber) override { return Write(fiber, Operation()).status(); }
  void WaitForChange(Fiber& fiber, Sequence sequence, MonoTime deadline) override;
  const ReadStateRef& state() const override { return state_; }
  StoreStatus status() const override { return status_; }
  int64_t now_ms() const override { return environment_.clock.Wall().ns / 1'000'000; }
  runtime::Environment& environment() override { return environment_; }

  absl::StatusOr<std::string> WriteOnce(Fiber&, ForwardedWrite, OutcomeEncoder) override {
    return HostOnly();
  }
  absl::Status ExpireReceipts(Fiber&, int64_t) override { return HostOnly(); }
  absl::StatusOr<ReadStateRef> DurableState(Fiber&) override { return HostOnly(); }
  absl::Status RenewLog(Fiber&) override { return HostOnly(); }
  absl::Status Close(Fiber&) override { return HostOnly(); }

 private:
  static absl::Status HostOnly();
  absl::StatusOr<WriteResult> Send(Fiber& fiber, std::vector<Operation> operations,
                                   std::optional<BatchMode> batch, Durability durability);

  runtime::Environment& environment_;
  SharedStore& shared_;
  ReadStateRef state_;
  StoreStatus status_;
  bool has_written_ = false;
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_GUEST_STORE_H_
