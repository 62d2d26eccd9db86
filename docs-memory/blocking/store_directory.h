// StoreDirectory: the lock, the socket, the keys and the rows of a store on a real disk.
#ifndef LOCKSTEP_DOCS_MEMORY_BLOCKING_STORE_DIRECTORY_H_
#define LOCKSTEP_DOCS_MEMORY_BLOCKING_STORE_DIRECTORY_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "disk/open_directory.h"
#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/share/shared_store.h"
#include "net/unique_fd.h"

namespace lockstep::docs {

// Only the owner may enter the directory `share`, and so connect to the socket.
inline constexpr char kShareName[] = "share";
inline constexpr char kLockName[] = "share/lock";
inline constexpr char kSocketName[] = "share/socket";

bool IsOnReadOnlyFileSystem(const std::string& path);
// NOT_FOUND: the directory has no rows.
absl::Status CheckHoldsStore(const std::string& directory);

// Takes the lock for a tool that works on the files, and creates nothing. Closing the descriptor
// releases it. The descriptor is invalid if there is no lock file to open: then RocksDB's own lock
// keeps others out. E_STORE_IN_USE.
absl::StatusOr<net::UniqueFd> LockForTool(const std::string& directory);

class StoreDirectory final : public share::Directory {
 public:
  // `path` exists, and is the disk of `environment`. The environment and the options outlive it.
  static absl::StatusOr<std::unique_ptr<StoreDirectory>> Open(const std::string& path,
                                                              const BlockingOptions& options,
                                                              runtime::Environment& environment);

  const std::string& path() const { return path_; }
  // Leads to the store even after it has been moved.
  std::string stable_path() const { return directory_->StablePath(path_); }
  // What OpenKeys returned last.
  const runtime::Cipher* keys() const { return keys_.get(); }

  bool is_read_only() const override { return is_read_only_; }
  absl::StatusOr<bool> TryLock() override;
  void Unlock() override { lock_.Close(); }
  runtime::Address address() const override;
  absl::StatusOr<const runtime::Cipher*> OpenKeys(Fiber& fiber) override;
  absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenRows(
      Fiber& fiber, const runtime::Cipher* keys) override;

 private:
  StoreDirectory(const BlockingOptions& options, runtime::Environment& environment)
      : options_(options), environment_(environment) {}
  absl::Status CheckInPlace() const;
  absl::StatusOr<bool> TryLockToRead();

  const BlockingOptions& options_;
  runtime::Environment& environment_;
  std::string path_;  // absolute: the process may change its directory before it takes over
  std::shared_ptr<const disk::OpenDirectory> directory_;
  std::shared_ptr<const disk::OpenDirectory> share_;  // may be null if read-only
  bool is_read_only_ = false;
  net::UniqueFd lock_;
  std::unique_ptr<const Keyring> keys_;
  std::string keys_file_;  // the bytes that keys_ came from
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BLOCKING_STORE_DIRECTORY_H_
