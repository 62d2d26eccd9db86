#include "docs-memory/store/unit_of_work.h"

#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/store/bookkeeping.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// What one entry of the log can hold, less what is in it besides documents.
constexpr size_t kUnitBytesMax = size_t{448} << 20;

}  // namespace

absl::Status UnitOfWork::Apply(Fiber& fiber, Mutation mutation) {
  if (mutation.document.size() > kUnitBytesMax - bytes_) {
    return Error(ErrorCode::kBatch, "", "",
                 "more than 448 MiB would change together; write less at a time");
  }
  mutation.rev = clock_.Next(hub_now_ms());
  mutation.time_ms = now_ms_;
  ASSIGN_OR_RETURN(Change change, applier_.Prepare(fiber, transaction_, std::move(mutation)));
  if (savepoint_) RETURN_IF_ERROR(NoteOverwritten(fiber, change));
  applier_.Commit(change, transaction_);
  bytes_ += change.mutation.document.size();
  mutations_.push_back(std::move(change.mutation));
  return absl::OkStatus();
}

absl::Status UnitOfWork::Apply(Fiber& fiber, Mutation mutation, WriteResult& result) {
  RETURN_IF_ERROR(Apply(fiber, std::move(mutation)));
  result.rev = DocumentRevisionOf(mutations_.back());
  result.sequence = state().sequence;
  return absl::OkStatus();
}

void UnitOfWork::SetSavepoint() {
  CHECK(!savepoint_);
  savepoint_.emplace(Savepoint{state(), catalog(), mutations_.size(), bytes_, {}});
}

absl::Status UnitOfWork::NoteOverwritten(Fiber& fiber, const Change& change) {
  const auto note = [&](machine::Column column, const std::string& key) -> absl::Status {
    ASSIGN_OR_RETURN(auto value, transaction_.Get(fiber, column, key));
    savepoint_->overwritten.push_back({column, key, std::move(value)});
    return absl::OkStatus();
  };
  for (const Change::Write& write : change.writes) RETURN_IF_ERROR(note(write.column, write.key));
  return note(machine::Column::kHistory, OplogKey(state().sequence + 1));
}

void UnitOfWork::RollBack() {
  CHECK(savepoint_);
  std::vector<Change::Write>& overwritten = savepoint_->overwritten;
  for (; !overwritten.empty(); overwritten.pop_back()) {
    const Change::Write& row = overwritten.back();
    if (row.value) {
      transaction_.Put(row.column, row.key, *row.value);
    } else {
      transaction_.Delete(row.column, row.key);
    }
  }
  applier_.Restore(savepoint_->state, savepoint_->catalog);
  mutations_.resize(savepoint_->mutations);
  bytes_ = savepoint_->bytes;
  savepoint_.reset();
}

std::vector<Mutation> UnitOfWork::Finish() {
  CHECK(!savepoint_) << "a batch was neither finished nor undone";
  transaction_.DropIterators();
  return std::move(mutations_);
}

}  // namespace lockstep::docs
