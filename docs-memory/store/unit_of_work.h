// UnitOfWork: one transaction under way, with the mutations that were made in it so far.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_UNIT_OF_WORK_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_UNIT_OF_WORK_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/store/applier.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/reusing.h"
#include "docs-memory/store/revision.h"
#include "framework/runtime/environment.h"

namespace lockstep::docs {

// Everything that changes a store does so through one of these: it applies mutations one after the
// other, and reads what the ones before have left. In the end the mutations become one entry of the
// log, and the transaction is committed.
//
// Invariants:
//   1. A mutation that is refused has changed nothing.
//   2. The transaction holds exactly what mutations() say.
// Whatever takes a Fiber& may suspend, nothing else does.
class UnitOfWork final {
 public:
  // All of these outlive it; the transaction need not, after Finish. `clock` makes the revisions.
  UnitOfWork(runtime::Environment& environment, const StoreOptions& options, Applier& applier,
             HybridClock& clock, machine::StoreTransaction& transaction)
      : environment_(environment),
        options_(options),
        applier_(applier),
        clock_(clock),
        transaction_(transaction),
        now_ms_(environment.clock.Wall().ns / 1'000'000) {}
  UnitOfWork(const UnitOfWork&) = delete;
  UnitOfWork& operator=(const UnitOfWork&) = delete;

  // Gives the mutation its revision and time, and carries it out. E_BATCH: more would change
  // together than an entry of the log can hold. Others: see Applier::Prepare.
  absl::Status Apply(Fiber& fiber, Mutation mutation);
  // The same; `result` is told which revision and sequence it got.
  absl::Status Apply(Fiber& fiber, Mutation mutation, WriteResult& result);

  // From here on everything can be undone: either RollBack or ReleaseSavepoint follows. One at a
  // time.
  void SetSavepoint();
  void RollBack();
  void ReleaseSavepoint() { savepoint_.reset(); }

  // What is there now, with all that was changed so far.
  const machine::StoreView& rows() const { return transaction_; }
  const CatalogRef& catalog() const { return applier_.catalog(); }
  const StoreState& state() const { return applier_.state(); }

  const StoreOptions& options() const { return options_; }
  runtime::Random& random() { return environment_.random; }
  HybridClock& clock() { return clock_; }
  // The time of all of its mutations.
  int64_t now_ms() const { return now_ms_; }
  // ... by the hub's clock, as far as that is known. Revisions are made of it.
  int64_t hub_now_ms() const { return now_ms_ + state().sync.clock_offset_ms; }
  // The time by which expired documents and old versions are deleted (store_time.h).
  int64_t deletion_ms() const { return std::min(now_ms_, horizon_ms_); }
  void set_deletion_horizon(int64_t ms) { horizon_ms_ = ms; }

  const std::vector<Mutation>& mutations() const { return mutations_; }
  // Of their documents.
  size_t bytes() const { return bytes_; }
  // Hands over the mutations, and lets go of the transaction. The last call of all.
  std::vector<Mutation> Finish();

 private:
  struct Savepoint final {
    StoreState state;
    CatalogRef catalog;
    size_t mutations = 0;
    size_t bytes = 0;
    std::vector<Change::Write> overwritten;  // what the rows held, in the order of the writes
  };
  // Notes what the rows hold that `change` will write.
  absl::Status NoteOverwritten(Fiber& fiber, const Change& change);

  runtime::Environment& environment_;
  const StoreOptions& options_;
  Applier& applier_;
  HybridClock& clock_;
  ReusingTransaction transaction_;
  const int64_t now_ms_;
  int64_t horizon_ms_ = INT64_MAX;
  std::vector<Mutation> mutations_;
  size_t bytes_ = 0;
  std::optional<Savepoint> savepoint_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_UNIT_OF_WORK_H_
