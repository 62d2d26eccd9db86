// What the check of one part works with.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_RIG_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_RIG_H_

#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "docs-memory/store/collection.h"
#include "framework/store/memory_store.h"
#include "sim/sim_node.h"
#include "workloads/documents/faulty_rows.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {

struct Rig final {
  bool Ok(const absl::Status& status) const {
    return trial.Same("outcome of a call", status.ToString(), "OK");
  }
  int32_t Below(size_t bound) const { return static_cast<int32_t>(trial.Below(bound)); }

  Fiber& fiber;
  runtime::Environment& environment;
  sim::SimNode& node;
  Trial& trial;
  const std::string directory;  // that no other check uses
};

// A new store with its rows in memory, and without maintenance. Its calls suspend.
class ScratchStore final {
 public:
  explicit ScratchStore(Rig& rig, StoreOptions options = {});

  // Expects success.
  void Write(Operation operation);
  // Drops all history that can go.
  void Trim();
  void AwaitIndexes();
  // Repeats the call with a later failing read each time, for as long as it reports that failure.
  Term Insist(absl::FunctionRef<Term()> call);
  // An array of the documents, or the refusal.
  Term Find(const Term& filter, const FindOptions& options = {});

  Store& store() { return *store_; }
  ReadStateRef state() const { return store_->state(); }
  FaultyRows& rows() { return rows_; }

 private:
  Rig& rig_;
  store::MemoryStore memory_;
  FaultyRows rows_{memory_};
  std::unique_ptr<Store> store_;
};

// The same for any state. Both read the collection "c".
Term FindIn(Fiber& fiber, ReadStateRef state, const Term& filter, const FindOptions& options);

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_RIG_H_
