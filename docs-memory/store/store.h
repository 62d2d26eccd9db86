// Store: durable documents in one directory, on one shard.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_STORE_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_STORE_H_

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/store/metrics.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/reader.h"
#include "framework/machine/ordered_store.h"
#include "framework/runtime/environment.h"

namespace lockstep::docs {

struct ForwardedWrite;  // receipts.h
using OutcomeEncoder = std::function<std::string(const absl::StatusOr<WriteResult>&)>;

// Hears of every state that readers may see from now on. Must not suspend.
class StateObserver {
 public:
  virtual ~StateObserver() = default;
  // `touched`: keys of documents' rows that may not be what they were in the state before.
  virtual void OnState(const ReadStateRef& state, const std::vector<std::string>& touched) = 0;
};

struct StoreStatus final {
  StoreState state;
  CatalogRef catalog;
  size_t queued = 0;       // operations that wait for the writer
  uint64_t log_bytes = 0;  // kept for a restart
  uint64_t log_syncs = 0;
  uint64_t rows_bytes = 0;  // of files and memory
  StoreCounters counters;
  absl::Status health;  // not OK: read-only until it is reopened
};

// Writes are queued; one writer makes them mutations, puts them into the log as one entry, and into
// the rows as one transaction; many share a data sync. Readers work on immutable states.
//
// Invariants:
//   1. A write is acknowledged (Durability::kSync) only after its log entry is durable.
//   2. Readers see a write once it is durable, or at once if it, or one after it, is kAsync.
//   3. The log is never cut beyond what is flushed.
//   4. After a failed sync or a failed store nothing is written any more; reads go on.
//   5. If the rows are a machine::RewritableStore, a durable purge is acknowledged only when no
//   file
//      has the document any more.
// Owned by whoever runs the shard; outlives its cursors and watches. Whatever takes a Fiber& may
// suspend, nothing else does. docs-memory/share implements it for a store in another process.
class Store {
 public:
  // Recovers what is there. `rows` is this store's alone. DATA_LOSS: acknowledged bytes are
  // damaged.
  static absl::StatusOr<std::unique_ptr<Store>> Open(Fiber& fiber,
                                                     runtime::Environment& environment,
                                                     machine::OrderedStore& rows,
                                                     const StoreOptions& options,
                                                     StateObserver* observer = nullptr);
  // The data keys that sealed what is in the log's files. REQUIRES: nobody has the store open.
  static absl::StatusOr<std::set<uint32_t>> KeysOfLog(Fiber& fiber,
                                                      runtime::Environment& environment,
                                                      const StoreOptions& options);
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;
  // Unwinds its fibers: as a crash, for what was not acknowledged.
  virtual ~Store() = default;

  // E_READ_ONLY, E_OVERLOADED and what the operation itself may be refused with.
  virtual absl::StatusOr<WriteResult> Write(Fiber& fiber, Operation operation) = 0;
  // E_BATCH. `mode`: what happens if something in it is refused (WriteResult::refused).
  virtual absl::StatusOr<WriteResult> WriteBatch(Fiber& fiber, std::vector<Operation> operations,
                                                 Durability durability,
                                                 BatchMode mode = BatchMode::kAtomic) = 0;

  // Applies a write of another process durably, and at most once however often it is sent. Returns
  // what `encode` made of the outcome when it was applied. E_OUTCOME_UNKNOWN, E_BATCH, E_READ_ONLY,
  // E_OVERLOADED.
  virtual absl::StatusOr<std::string> WriteOnce(Fiber& fiber, ForwardedWrite write,
                                                OutcomeEncoder encode) = 0;
  // Forgets the outcomes of forwarded writes that were first sent before that time.
  virtual absl::Status ExpireReceipts(Fiber& fiber, int64_t before_ms) = 0;

  virtual const ReadStateRef& state() const = 0;
  // state(), once the asynchronous writes in it are durable. E_READ_ONLY: they never will be.
  virtual absl::StatusOr<ReadStateRef> DurableState(Fiber& fiber) = 0;
  // Until readers may see more than `sequence`, or the deadline.
  virtual void WaitForChange(Fiber& fiber, Sequence sequence, MonoTime deadline) = 0;
  // Everything that was written is durable.
  virtual absl::Status Sync(Fiber& fiber) = 0;
  // Everything is in the rows, and the log begins anew behind it: in a new file, sealed with the
  // current key.
  virtual absl::Status RenewLog(Fiber& fiber) = 0;
  // Refuses new writes, and makes the next Open fast.
  virtual absl::Status Close(Fiber& fiber) = 0;

  virtual int64_t now_ms() const = 0;
  virtual StoreStatus status() const = 0;
  virtual runtime::Environment& environment() = 0;

 protected:
  Store() = default;

 private:
  class Core;
  class Local;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_STORE_H_
