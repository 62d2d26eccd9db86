// SyncService: runs the syncs that any process asks for, in the host and one at a time.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_SYNC_SERVICE_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_SYNC_SERVICE_H_

#include <string>

#include "absl/status/statusor.h"
#include "docs-memory/share/sync_target.h"
#include "docs-memory/store/store.h"
#include "docs-memory/sync/syncer.h"
#include "framework/fiber/sync.h"

namespace lockstep::docs::share {

// INVALID_ARGUMENT: the target has no address, or its token or certificates cannot be used.
absl::Status CheckSyncTarget(Fiber& fiber, runtime::Environment& environment,
                             const SyncTarget& target);

// A single sync interrupts a live one, which restarts afterwards. Of several live syncs one runs,
// and the others stand by. Calls with a Fiber& suspend; unwinding the fiber ends its sync.
class SyncService final {
 public:
  explicit SyncService(Store& store) : store_(store) {}

  // Errors as Syncer::Once.
  absl::StatusOr<SyncReport> Once(Fiber& fiber, const SyncTarget& target);
  // Returns only if the sync cannot start.
  absl::Status Live(Fiber& fiber, const SyncTarget& target);

  SyncReport report() const;
  // Of the store and of the sync that is running, for Prometheus.
  std::string Metrics(Fiber& fiber) const;

 private:
  absl::Status WithSyncer(Fiber& fiber, const SyncTarget& target,
                          absl::FunctionRef<absl::Status(Syncer&)> use);

  Store& store_;
  bool is_busy_ = false;
  int singles_ = 0;           // calls of Once that wait or run
  absl::Status last_single_;  // the result of the last one
  const Syncer* running_ = nullptr;
  // When an earlier syncer last caught up, or else when the first one began.
  MonoTime lags_since_;
  fiber::WaitQueue changed_;
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_SYNC_SERVICE_H_
