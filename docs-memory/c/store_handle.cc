#include "docs-memory/c/store_handle.h"

#include <fcntl.h>
#include <sys/resource.h>

#include <algorithm>
#include <filesystem>

#include "docs-memory/blocking/store_core.h"
#include "docs-memory/blocking/store_directory.h"
#include "docs-memory/c/host_signals.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

bool LacksDescriptors(int opening, int spare_max) {
  constexpr int kPerStore = 24;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  // Descriptors are given from the lowest, so free ones are quickly found from the top.
  auto fd = static_cast<int>(std::min<rlim_t>(limit.rlim_cur, INT32_MAX));
  int missing = std::min(fd / 4, spare_max) + opening * kPerStore;
  while (missing > 0 && fd-- > 0) {
    if (fcntl(fd, F_GETFD) < 0) --missing;
  }
  return missing > 0;
}

}  // namespace

absl::Status StoreHandle::Wake() {
  if (directory_ != nullptr) RETURN_IF_ERROR(FindDirectory());
  const HostSignals signals;
  ASSIGN_OR_RETURN(auto store, BlockingStore::Open(path_, request_.store));
  commands_ = std::make_unique<CommandRunner>(*store, request_.commands);
  commands_->cursors().RaiseNextNumber(next_cursor_);
  store_ = std::move(store);
  if (directory_ == nullptr) directory_ = disk::OpenDirectory::Open(AT_FDCWD, path_);
  return absl::OkStatus();
}

// An open store follows its directory when that is moved.
absl::Status StoreHandle::FindDirectory() {
  std::error_code error;
  const std::string path = std::filesystem::canonical(directory_->StablePath(path_), error);
  if (error || !directory_->IsAt(path))
    return absl::NotFoundError(path_ + " was removed while the store was open: open it again");
  path_ = path;
  return CheckHoldsStore(path_);
}

bool StoreHandle::IsIdle(bool is_last_resort) {
  const bool is_needed = StoreCore::Of(*store_).OnShared([&](Fiber&, share::SharedStore& shared) {
    return shared.has_live_sync() || (!is_last_resort && shared.has_guests());
  });
  if (is_needed) return false;
  // A guest's writes are durable, and it must not wait for another process here.
  if (!store_->is_host()) return true;
  const absl::StatusOr<SyncReport> sync = store_->SyncProgress();
  return sync.ok() && !sync->is_running && (is_last_resort || sync->last_failure.ok()) &&
         store_->Sync().ok();
}

void StoreHandle::Park(bool is_last_resort) {
  CursorTable& cursors = commands_->cursors();
  cursors.EndIdle();
  if (cursors.count() > 0 || directory_ == nullptr || !FindDirectory().ok() ||
      !IsIdle(is_last_resort))
    return;
  next_cursor_ = cursors.RaiseNextNumber(0);
  Close().IgnoreError();  // every write is durable
}

absl::Status StoreHandle::Close() {
  commands_.reset();
  return store_ == nullptr ? absl::OkStatus() : std::exchange(store_, nullptr)->Close();
}

bool AreDescriptorsScarce(int opening) { return LacksDescriptors(opening, /*spare_max=*/160); }

bool AreDescriptorsExhausted(int opening) { return LacksDescriptors(opening, /*spare_max=*/48); }

}  // namespace lockstep::docs
