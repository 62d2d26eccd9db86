#include "docs-memory/store/store_rows.h"

#include <utility>

#include "docs-memory/store/offline.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

// So much is replayed in one transaction.
constexpr limits::Tunable<size_t> kReplayBytes{"docs.replay_bytes", size_t{1} << 20, 1, 4096};
constexpr Duration kNoRoomPause = Milliseconds(2);
constexpr std::string_view kNeedsRewriteKey = "docs.needs_rewrite";

}  // namespace

absl::Status StoreRows::Load(Fiber& fiber) {
  const std::unique_ptr<machine::StoreView> view = group_->Snapshot();
  if (rewritable_ != nullptr) {
    ASSIGN_OR_RETURN(const auto mark, view->Get(fiber, machine::Column::kSystem, kNeedsRewriteKey));
    needs_rewrite_ = mark.has_value();
  }
  return applier_.Load(fiber, *view);
}

absl::StatusOr<uint64_t> StoreRows::Replay(Fiber& fiber, const std::vector<raft::Entry>& entries) {
  std::unique_ptr<machine::StoreTransaction> transaction = Begin();
  uint64_t replayed = 0;
  size_t bytes = 0;
  uint64_t last = applier_.state().applied;
  for (const raft::Entry& entry : entries) {
    if (entry.index.value() <= last) continue;
    CHECK_EQ(entry.index.value(), last + 1);
    RETURN_IF_ERROR(ApplyEntry(fiber, *entry.payload, applier_, *transaction));
    last = entry.index.value();
    ++replayed;
    bytes += entry.bytes();
    if (bytes < kReplayBytes()) continue;
    RETURN_IF_ERROR(Commit(fiber, last, std::move(transaction)));
    transaction = Begin();
    bytes = 0;
  }
  if (last > applier_.state().applied) RETURN_IF_ERROR(Commit(fiber, last, std::move(transaction)));
  return replayed;
}

absl::Status StoreRows::Commit(Fiber& fiber, uint64_t entry,
                               std::unique_ptr<machine::StoreTransaction> transaction) {
  if (base::AreCostlyChecksOn()) {
    CHECK_GE(entry, applier_.state().applied) << "a restart would replay entries twice";
  }
  applier_.Save(entry, *transaction);
  if (rewritable_ != nullptr && applier_.TakeErased()) {
    transaction->Put(machine::Column::kSystem, kNeedsRewriteKey, "");
    needs_rewrite_ = true;
  }
  return Commit(fiber, std::move(transaction));
}

absl::Status StoreRows::Commit(Fiber& fiber,
                               std::unique_ptr<machine::StoreTransaction> transaction) {
  for (;;) {
    absl::Status status = group_->Commit(fiber, std::move(transaction));
    if (!absl::IsResourceExhausted(status)) return status;
    fiber.SleepFor(kNoRoomPause);
  }
}

ReadStateRef StoreRows::Snapshot() {
  auto state = std::make_shared<ReadState>();
  state->view = std::shared_ptr<const machine::StoreView>(
      group_->Snapshot().release(), [held = rewritable_ != nullptr ? rewritable_->Hold() : nullptr](
                                        const machine::StoreView* view) { delete view; });
  state->catalog = applier_.catalog();
  state->state = applier_.state();
  return state;
}

absl::StatusOr<std::optional<uint64_t>> StoreRows::FlushedEntry(Fiber& fiber) {
  ASSIGN_OR_RETURN(const auto row, group_->GetFlushed(fiber, kStateKey));
  if (!row) return std::nullopt;
  return AppliedOf(*row);
}

absl::Status StoreRows::Rewrite(Fiber& fiber) {
  group_.reset();
  const absl::Status rewritten = rewritable_->Rewrite(fiber);
  group_ = rows_.Group(kStoreGroup);
  RETURN_IF_ERROR(rewritten);
  needs_rewrite_ = false;
  // This is not logged. If a crash undoes it, the files are only rewritten once more.
  std::unique_ptr<machine::StoreTransaction> transaction = Begin();
  transaction->Delete(machine::Column::kSystem, kNeedsRewriteKey);
  return Commit(fiber, std::move(transaction));
}

absl::Status StoreRows::StartFileWork(uint64_t log_bytes) {
  if (std::exchange(has_erased_, false)) return rows_.StartCompaction();
  const bool is_eager = options_.eager_flush || environment_.fault_points.Fire("docs.eager_flush");
  const bool is_due = flushing_.IsDue(log_bytes, applier_.state().applied);
  return is_eager || is_due ? rows_.StartFlush() : absl::OkStatus();
}

absl::Status StoreRows::CommitOplogLate(Fiber& fiber, const std::vector<Mutation>& mutations) {
  fiber.SleepFor(kNoRoomPause);
  std::unique_ptr<machine::StoreTransaction> late = Begin();
  Sequence sequence = applier_.state().sequence - mutations.size();
  for (const Mutation& mutation : mutations)
    late->Put(machine::Column::kHistory, OplogKey(++sequence), EncodeOplogRow(mutation));
  return Commit(fiber, std::move(late));
}

}  // namespace lockstep::docs
