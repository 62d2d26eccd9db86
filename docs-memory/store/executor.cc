#include "docs-memory/store/executor.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/audit.h"
#include "docs-memory/store/catalog_writer.h"
#include "docs-memory/store/document_writer.h"
#include "docs-memory/store/expiry_sweeper.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/store/pick.h"
#include "docs-memory/store/sync_writer.h"
#include "docs-memory/store/synced_purge.h"

namespace lockstep::docs {
namespace {

using Kind = Operation::Kind;

void Add(WriteResult one, WriteResult& all) {
  all.inserted += one.inserted;
  all.matched += one.matched;
  all.modified += one.modified;
  all.deleted += one.deleted;
  if (all.warning.ok()) all.warning = std::move(one.warning);
  all.ids.insert(all.ids.end(), one.ids.begin(), one.ids.end());
  if (one.document) all.document = std::move(one.document);
  if (one.sequence == 0) return;
  all.rev = one.rev;
  all.sequence = one.sequence;
}

// What the audit trail calls the operation; empty: it leaves no record.
std::string_view ActionOf(Kind kind) {
  switch (kind) {
    case Kind::kInsert:
      return "insert";
    case Kind::kUpdate:
      return "update";
    case Kind::kReplace:
      return "replace";
    case Kind::kDelete:
      return "delete";
    case Kind::kPurge:
      return "purge";
    case Kind::kCreateIndex:
      return "create_index";
    case Kind::kDropIndex:
      return "drop_index";
    case Kind::kRebuildIndex:
      return "rebuild_index";
    case Kind::kSetPolicy:
      return "set_policy";
    case Kind::kSnapshot:
      return "snapshot";
    case Kind::kDropSnapshot:
      return "drop_snapshot";
    case Kind::kSweep:
      return "expire";
    default:
      return "";
  }
}

absl::Status UndoOnFailure(UnitOfWork& work, absl::FunctionRef<absl::Status()> mutate) {
  work.SetSavepoint();
  absl::Status status = mutate();
  status.ok() ? work.ReleaseSavepoint() : work.RollBack();
  return status;
}

}  // namespace

Executor::Outcome Executor::Run(Fiber& fiber, const std::vector<Operation>& operations,
                                std::optional<BatchMode> batch) {
  const size_t first = work_.mutations().size();
  Outcome outcome;
  if (!batch) {
    outcome = RunOne(fiber, operations[0]);
  } else if (*batch == BatchMode::kAtomic) {
    outcome = RunAllOrNothing(fiber, operations);
  } else {
    outcome = RunEach(fiber, operations, *batch == BatchMode::kOrdered);
  }
  // A batch that is not atomic has its refusals in its result.
  const bool only_refused = !outcome.result.refused.empty() && work_.mutations().size() == first;
  const absl::Status audited = Audit(fiber, operations, first,
                                     only_refused ? outcome.result.refused[0].why : outcome.status);
  if (outcome.status.ok()) outcome.status = audited;
  return outcome;
}

Executor::Outcome Executor::RunOne(Fiber& fiber, const Operation& operation) {
  Outcome outcome;
  if (operation.options.resolves.size() >= kHeadsMax) {
    outcome.status =
        Error(ErrorCode::kBatch, "resolves", "", "a document has at most 10 conflicts");
    return outcome;
  }
  if (operation.options.is_bookkeeping && !operation.options.resolves.empty()) {
    outcome.status = Error(ErrorCode::kBatch, "resolves", "", "bookkeeping resolves no conflicts");
    return outcome;
  }
  outcome.status = CheckPick(operation);
  if (outcome.status.ok()) outcome.status = Dispatch(fiber, operation, outcome.result);
  return outcome;
}

absl::Status Executor::Dispatch(Fiber& fiber, const Operation& operation, WriteResult& result) {
  switch (operation.kind) {
    case Kind::kInsert:
      return DocumentWriter(work_).Insert(fiber, operation, result);
    case Kind::kUpdate:
    case Kind::kReplace:
      return DocumentWriter(work_).Change(fiber, operation, result);
    case Kind::kDelete:
      return DocumentWriter(work_).Delete(fiber, operation, result);
    case Kind::kExpect:
      return DocumentWriter(work_).Expect(fiber, operation);
    case Kind::kPurge:
      // In a synced store it takes two mutations.
      return UndoOnFailure(work_,
                           [&] { return DocumentWriter(work_).Purge(fiber, operation, result); });
    case Kind::kCreateIndex:
      return CatalogWriter(work_).CreateIndex(fiber, operation, result);
    case Kind::kDropIndex:
      return CatalogWriter(work_).DropIndex(fiber, operation, result);
    case Kind::kBuildIndex:
      return CatalogWriter(work_).BuildIndex(fiber, operation, result);
    case Kind::kRebuildIndex:
      return CatalogWriter(work_).RebuildIndex(fiber, operation, result);
    case Kind::kSetPolicy:
      return CatalogWriter(work_).SetPolicy(fiber, operation, result);
    case Kind::kSnapshot:
      return Retention(work_, trimmed_).TakeSnapshot(fiber, operation, result);
    case Kind::kDropSnapshot:
      return Retention(work_, trimmed_).DropSnapshot(fiber, operation, result);
    case Kind::kTrim:
      return Retention(work_, trimmed_).Trim(fiber, result);
    case Kind::kSweep:
      if (operation.hub_ms == 0)
        return ExpirySweeper(work_, sweep_position_).SweepLocal(fiber, result);
      return ExpirySweeper(work_).SweepSynced(fiber, operation.hub_ms, result);
    case Kind::kSyncEnable:
      // Documents must not stay queued for a scope that did not take effect.
      return UndoOnFailure(
          work_, [&] { return SyncWriter(work_).Enable(fiber, *operation.sync_scope, result); });
    case Kind::kSyncEnqueue:
      return SyncWriter(work_).Enqueue(fiber, result);
    case Kind::kSyncApply:
      if (const auto from = operation.update.Find(kPurgesFirstField))
        return ReorderForPurges(fiber, work_, from->int64(), result);
      // A lost version needs the pull that follows it, and a page needs its checkpoint.
      return UndoOnFailure(
          work_, [&] { return SyncWriter(work_).Take(fiber, *operation.sync_input, result); });
    case Kind::kSyncRestamp:
      return SyncWriter(work_).Restamp(fiber, operation.hub_ms, result);
    case Kind::kSyncRejoin:
      return SyncWriter(work_).Rejoin(fiber, result);
  }
  return absl::InternalError("documents: an operation of an unknown kind");
}

Executor::Outcome Executor::RunInBatch(Fiber& fiber, const Operation& operation) {
  if (operation.kind <= Kind::kExpect) return RunOne(fiber, operation);
  return {{}, Error(ErrorCode::kBatch, "", "", "a batch inserts, updates, replaces and deletes")};
}

Executor::Outcome Executor::RunAllOrNothing(Fiber& fiber,
                                            const std::vector<Operation>& operations) {
  Outcome all;
  work_.SetSavepoint();
  for (const Operation& operation : operations) {
    Outcome one = RunInBatch(fiber, operation);
    if (!one.status.ok()) {
      // Planted bug M401: the operations before the refused one stay.
      mutant::Enabled(mutant::kM401TransactionNotUndone) ? work_.ReleaseSavepoint()
                                                         : work_.RollBack();
      return {{}, std::move(one.status)};
    }
    Add(std::move(one.result), all.result);
  }
  work_.ReleaseSavepoint();
  return all;
}

// What is refused is told in the result, and no failure of the batch.
Executor::Outcome Executor::RunEach(Fiber& fiber, const std::vector<Operation>& operations,
                                    bool ends_at_refusal) {
  Outcome all;
  for (size_t i = 0; i < operations.size(); ++i) {
    Outcome one = RunInBatch(fiber, operations[i]);
    Add(std::move(one.result), all.result);
    if (one.status.ok()) continue;
    all.result.refused.push_back({i, std::move(one.status)});
    if (ends_at_refusal) break;
  }
  return all;
}

// `first`: how many mutations there were before. What did nothing leaves a record if it was
// refused.
absl::Status Executor::Audit(Fiber& fiber, const std::vector<Operation>& operations, size_t first,
                             const absl::Status& outcome) {
  if (!work_.options().audit) return absl::OkStatus();
  const std::string_view action = operations.size() > 1 ? "batch" : ActionOf(operations[0].kind);
  const bool changed = work_.mutations().size() > first;
  if (action.empty() || (outcome.ok() && !changed)) return absl::OkStatus();
  const auto write = std::find_if(operations.begin(), operations.end(),
                                  [](const Operation& one) { return one.kind != Kind::kExpect; });
  if (write == operations.end()) return absl::OkStatus();
  Mutation record;
  record.op = MutationOp::kAudit;
  record.document = DescribeWrite(work_.now_ms(), write->options.actor, action, write->collection,
                                  work_.mutations(), first, outcome)
                        .bytes();
  return work_.Apply(fiber, std::move(record));
}

}  // namespace lockstep::docs
