#include "docs-memory/store/read_only_store.h"

#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/error.h"
#include "docs-memory/store/offline.h"
#include "docs-memory/store/receipts.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

class ReadOnlyStore final : public Store {
 public:
  ReadOnlyStore(runtime::Environment& environment, std::unique_ptr<OfflineStore> files,
                uint64_t rows_bytes)
      : environment_(environment), files_(std::move(files)), rows_bytes_(rows_bytes) {}

  absl::StatusOr<WriteResult> Write(Fiber&, Operation) override { return ReadOnlyFileSystem(); }
  absl::StatusOr<WriteResult> WriteBatch(Fiber&, std::vector<Operation>, Durability,
                                         BatchMode) override {
    return ReadOnlyFileSystem();
  }
  absl::StatusOr<std::string> WriteOnce(Fiber&, ForwardedWrite, OutcomeEncoder) override {
    return ReadOnlyFileSystem();
  }
  absl::Status ExpireReceipts(Fiber&, int64_t) override { return ReadOnlyFileSystem(); }
  absl::Status RenewLog(Fiber&) override { return ReadOnlyFileSystem(); }
  absl::Status Sync(Fiber&) override { return absl::OkStatus(); }
  absl::Status Close(Fiber&) override { return absl::OkStatus(); }

  const ReadStateRef& state() const override { return files_->state(); }
  absl::StatusOr<ReadStateRef> DurableState(Fiber&) override { return state(); }
  void WaitForChange(Fiber& fiber, Sequence sequence, MonoTime deadline) override {
    if (state()->state.sequence <= sequence) fiber.SleepUntil(deadline);
  }
  int64_t now_ms() const override { return environment_.clock.Wall().ns / 1'000'000; }
  runtime::Environment& environment() override { return environment_; }
  StoreStatus status() const override {
    StoreStatus status;
    status.state = state()->state;
    status.catalog = state()->catalog;
    status.log_bytes = files_->log_bytes();
    status.rows_bytes = rows_bytes_;
    status.health = ReadOnlyFileSystem();
    return status;
  }

 private:
  runtime::Environment& environment_;
  const std::unique_ptr<OfflineStore> files_;
  const uint64_t rows_bytes_;
};

// The view is a transaction with what only the log holds. That sorts a column's changes at the
// first seek and only reads them afterwards, so that many threads can then use it at once.
absl::Status SortChanges(Fiber& fiber, const machine::StoreView& view) {
  for (size_t column = 0; column < machine::kColumnCount; ++column) {
    const auto rows = view.NewIterator(static_cast<machine::Column>(column));
    rows->Seek(fiber, "");
    RETURN_IF_ERROR(rows->status());
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ReadOnlyFileSystem() {
  return Error(ErrorCode::kReadOnly, "", "", "the store is on a read-only file system");
}

absl::StatusOr<std::unique_ptr<Store>> OpenReadOnlyStore(Fiber& fiber,
                                                         runtime::Environment& environment,
                                                         machine::OrderedStore& rows,
                                                         const StoreOptions& options,
                                                         StateObserver* observer) {
  ASSIGN_OR_RETURN(auto files, OfflineStore::Open(fiber, environment, rows, options));
  RETURN_IF_ERROR(SortChanges(fiber, *files->state()->view));
  if (observer != nullptr) observer->OnState(files->state(), {});
  return std::make_unique<ReadOnlyStore>(environment, std::move(files), rows.DiskBytes());
}

}  // namespace lockstep::docs
