// Executor: hands each operation to whoever makes mutations of it.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_EXECUTOR_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_EXECUTOR_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/retention.h"
#include "docs-memory/store/unit_of_work.h"

namespace lockstep::docs {

// Documents: document_writer.h. Indexes and policies: catalog_writer.h. What ends:
// expiry_sweeper.h. The past and snapshots: retention.h. Sync: sync_writer.h. Every function that
// takes a Fiber& may suspend.
class Executor final {
 public:
  // The arguments outlive it. `sweep_position` is for the ExpirySweeper.
  Executor(UnitOfWork& work, TrimProgress& trimmed, std::string* sweep_position = nullptr)
      : work_(work), trimmed_(trimmed), sweep_position_(sweep_position) {}

  // What happened, also if an operation ended early: `status` says why then.
  struct Outcome final {
    WriteResult result;
    absl::Status status;
  };
  // Carries out one operation (no `batch`), or a batch of them, and leaves a record in the audit
  // trail if there is one. E_BATCH: an operation that cannot be in a batch, or has too many
  // conflicts to resolve.
  Outcome Run(Fiber& fiber, const std::vector<Operation>& operations,
              std::optional<BatchMode> batch);

 private:
  Outcome RunOne(Fiber& fiber, const Operation& operation);
  absl::Status Dispatch(Fiber& fiber, const Operation& operation, WriteResult& result);
  Outcome RunInBatch(Fiber& fiber, const Operation& operation);
  Outcome RunAllOrNothing(Fiber& fiber, const std::vector<Operation>& operations);
  Outcome RunEach(Fiber& fiber, const std::vector<Operation>& operations, bool ends_at_refusal);
  absl::Status Audit(Fiber& fiber, const std::vector<Operation>& operations, size_t first,
                     const absl::Status& outcome);

  UnitOfWork& work_;
  TrimProgress& trimmed_;
  std::string* const sweep_position_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_EXECUTOR_H_
