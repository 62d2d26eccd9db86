#include "docs-memory/blocking/store_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cerrno>
#include <filesystem>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "disk/errno_status.h"
#include "disk/text_file.h"
#include "docs-memory/blocking/older_rows.h"
#include "docs-memory/blocking/opening.h"
#include "docs-memory/bson/error.h"
#include "framework/base/status_macros.h"
#include "framework/store/real_env.h"
#include "framework/store/rewritable_rocks.h"
#include "net/socket_address.h"

namespace lockstep::docs {

bool IsOnReadOnlyFileSystem(const std::string& path) {
  struct statvfs facts = {};
  return statvfs(path.c_str(), &facts) == 0 && (facts.f_flag & ST_RDONLY) != 0;
}

absl::Status CheckHoldsStore(const std::string& directory) {
  // (Which of its files is missing, opening it tells.)
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory + "/" + kRowsName, error), end;
       !error && at != end; at.increment(error)) {
    if (at->path().filename() == "CURRENT" || at->path().extension() == ".sst")
      return absl::OkStatus();
  }
  return absl::NotFoundError(directory + " holds no store of documents");
}

absl::StatusOr<net::UniqueFd> LockForTool(const std::string& directory) {
  const std::string path = directory + "/" + kLockName;
  const bool is_read_only = IsOnReadOnlyFileSystem(directory);
  net::UniqueFd lock = net::UniqueFd::CloseOnFork(
      [&] { return open(path.c_str(), (is_read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC); });
  if (lock.valid() && flock(lock.get(), (is_read_only ? LOCK_SH : LOCK_EX) | LOCK_NB) != 0 &&
      errno == EWOULDBLOCK)
    return Error(ErrorCode::kStoreInUse, "", directory, "somebody else has the store open");
  return lock;
}

absl::StatusOr<std::unique_ptr<StoreDirectory>> StoreDirectory::Open(
    const std::string& path, const BlockingOptions& options, runtime::Environment& environment) {
  std::unique_ptr<StoreDirectory> opened(new StoreDirectory(options, environment));
  std::error_code error;
  opened->path_ = std::filesystem::absolute(path, error);
  if (error) return disk::ErrnoStatus(error.value(), "open", path);
  opened->directory_ = disk::OpenDirectory::Open(AT_FDCWD, path);
  if (opened->directory_ == nullptr) return disk::ErrnoStatus(errno, "open", path);
  opened->is_read_only_ = IsOnReadOnlyFileSystem(path);
  if (opened->is_read_only_) {
    RETURN_IF_ERROR(CheckHoldsStore(path));
  } else if (mkdirat(opened->directory_->fd(), kShareName, S_IRWXU) != 0 && errno != EEXIST) {
    return disk::ErrnoStatus(errno, "create directory", path + "/" + kShareName);
  }
  opened->share_ = disk::OpenDirectory::Open(opened->directory_->fd(), kShareName);
  if (opened->share_ == nullptr && !opened->is_read_only_)
    return disk::ErrnoStatus(errno, "open", path + "/" + kShareName);
  // RocksDB ends its threads in a static destructor. Creating it now makes it outlive a static or
  // an exit handler that closes this store, even if the store takes over later.
  store::RealEnv();
  return opened;
}

absl::Status StoreDirectory::CheckInPlace() const {
  if (directory_->IsAt(path_) && (share_ == nullptr || share_->IsAt(path_ + "/" + kShareName)))
    return absl::OkStatus();
  return absl::NotFoundError(path_ +
                             " was moved or removed while the store was open: open it again");
}

// A writer may have the store open through another mount.
absl::StatusOr<bool> StoreDirectory::TryLockToRead() {
  if (share_ == nullptr) return true;
  auto lock = LockForTool(path_);
  if (Is(lock.status(), ErrorCode::kStoreInUse)) return false;
  ASSIGN_OR_RETURN(lock_, std::move(lock));
  return true;
}

absl::StatusOr<bool> StoreDirectory::TryLock() {
  RETURN_IF_ERROR(CheckInPlace());
  if (is_read_only_) return TryLockToRead();
  const std::string name = path_ + "/" + kLockName;
  net::UniqueFd lock = net::UniqueFd::CloseOnFork([&] {
    return openat(directory_->fd(), kLockName, O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
  });
  if (!lock.valid()) return disk::ErrnoStatus(errno, "open", name);
  if (flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK) return false;
    return disk::ErrnoStatus(errno, "lock", name);
  }
  lock_ = std::move(lock);
  return true;
}

// The path of a socket has at most 107 bytes. The one through /proc is short for every directory.
runtime::Address StoreDirectory::address() const {
  return absl::StrCat(net::kUnixPrefix, share_->StablePath(path_ + "/" + kShareName), "/",
                      std::filesystem::path(kSocketName).filename().string());
}

// Deriving a key from the passphrase is slow on purpose, so it is repeated only for a changed file.
absl::StatusOr<const runtime::Cipher*> StoreDirectory::OpenKeys(Fiber& fiber) {
  std::string file = disk::ReadTextFileBlocking(stable_path() + "/" + kKeysName).value_or("");
  if (keys_ != nullptr && file == keys_file_) return keys_.get();
  ASSIGN_OR_RETURN(const bool exists, environment_.disk.Exists(fiber, kRowsName));
  ASSIGN_OR_RETURN(keys_, Keyring::ForStore(fiber, environment_, kKeysName, options_.passphrase,
                                            exists, options_.passphrase_cost));
  keys_file_ = std::move(file);
  return keys_.get();
}

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> StoreDirectory::OpenRows(
    Fiber& fiber, const runtime::Cipher* keys) {
  if (is_read_only_) {
    auto rows = store::RocksStore::OpenReadOnly(
        RowsOf(path_ + "/" + kRowsName, options_, environment_, keys));
    if (options_.on_rows_opened) options_.on_rows_opened();
    return rows;
  }
  // The disk creates it for its owner only. RocksDB would let other users read the documents.
  RETURN_IF_ERROR(environment_.disk.CreateDirectory(fiber, kRowsName));
  RETURN_IF_ERROR(CheckInPlace());
  RETURN_IF_ERROR(
      CheckRowsMayBeWritten(fiber, environment_, path_ + "/" + kRowsName, options_, keys));
  auto rows = store::OpenRewritableRocks(fiber, environment_.offload, [this, keys] {
    return RowsOf(path_ + "/" + kRowsName, options_, environment_, keys);
  });
  if (options_.on_rows_opened) options_.on_rows_opened();
  if (!absl::StrContains(rows.status().message(), "/LOCK: ")) {
    // This process is the only host, so whatever has the socket's name is stale.
    if (rows.ok()) unlinkat(directory_->fd(), kSocketName, 0);
    return rows;
  }
  return Error(
      ErrorCode::kStoreInUse, "", "",
      absl::StrCat(
          "another process has the store open and does not share it, perhaps an older Lockstep: ",
          rows.status().message()));
}

}  // namespace lockstep::docs
