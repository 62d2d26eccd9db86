// SyncWriter: what synchronisation with a hub changes in a store (sync_state.h).
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_SYNC_WRITER_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_SYNC_WRITER_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/sync_state.h"
#include "docs-memory/store/unit_of_work.h"

namespace lockstep::docs {

// Every function that takes a Fiber& may suspend. All but Enable return E_SYNCED if the store is
// not synced.
class SyncWriter final {
 public:
  explicit SyncWriter(UnitOfWork& work) : work_(work) {}

  // From now on what is in the scope is synced. Changes nothing if it is already. E_SYNCED: see
  // CheckScopeChange. E_DOC_TOO_LARGE: a hub would refuse a document.
  absl::Status Enable(Fiber& fiber, const SyncScope& scope, WriteResult& result);
  // The next documents that were there before go into the queue, until all have.
  absl::Status Enqueue(Fiber& fiber, WriteResult& result);
  // Takes in what a hub has said. E_COLLECTION_NAME.
  absl::Status Take(Fiber& fiber, const SyncInput& input, WriteResult& result);
  // The store's clock was far ahead of the hub's: queued changes with revisions that the hub would
  // refuse get others, of about `hub_ms`, and so do all changes from now on.
  absl::Status Restamp(Fiber& fiber, int64_t hub_ms, WriteResult& result);
  // The store is another node from now on.
  absl::Status Rejoin(Fiber& fiber, WriteResult& result);

 private:
  // Queued changes whose revisions are after the latest that a hub takes.
  struct Early final {
    std::vector<uint64_t> numbers;  // in the queue
    Revision floor;                 // the greatest revision that is not
  };
  absl::Status CheckIsSynced() const;
  absl::Status CheckSizes(Fiber& fiber, const SyncScope& scope);
  // Queues the collections that `next` adds, and makes the syncer pull everything again.
  absl::Status LeaveScope(Fiber& fiber, const SyncScope& next, WriteResult& result);
  absl::Status Pull(Fiber& fiber, const PulledDocument& pulled, WriteResult& result);
  absl::Status Requeue(Fiber& fiber, uint32_t collection, const PulledDocument& pulled);
  absl::StatusOr<Early> FindEarly(Fiber& fiber, uint64_t limit_ms);
  absl::Status RaiseFloor(Fiber& fiber, uint64_t limit_ms, Revision& floor);
  absl::Status Apply(Fiber& fiber, MutationOp op, const Document& document, WriteResult& result);

  UnitOfWork& work_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_SYNC_WRITER_H_
