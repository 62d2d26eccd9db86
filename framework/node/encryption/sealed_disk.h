// SealedDisk: encrypts the files with user data that belong to neither the log nor the store.
#ifndef LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_SEALED_DISK_H_
#define LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_SEALED_DISK_H_

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "framework/runtime/cipher.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

inline constexpr std::string_view kSealedRescueName = "force-new-cluster.backup";

// Staged snapshots, the outcome journal, GROUPS (which has the bounds of partitions), and the
// backup of --force-new-cluster. `path` is relative to the data directory.
bool IsSealedPath(std::string_view path);

// Passes other files through, and all of them if `cipher` is null. Borrows its arguments.
class SealedDisk final : public runtime::Disk {
 public:
  SealedDisk(runtime::Disk& base, const runtime::Cipher* cipher, runtime::Random& random)
      : base_(base), cipher_(cipher), random_(random) {}

  // The same environment with this disk.
  runtime::Environment In(const runtime::Environment& other);

  absl::StatusOr<std::unique_ptr<runtime::File>> Open(Fiber& fiber, const std::string& path,
                                                      runtime::OpenMode mode) override;
  absl::Status Rename(Fiber& fiber, const std::string& from, const std::string& to) override {
    return base_.Rename(fiber, from, to);
  }
  absl::Status Remove(Fiber& fiber, const std::string& path) override {
    return base_.Remove(fiber, path);
  }
  absl::Status CreateDirectory(Fiber& fiber, const std::string& path) override {
    return base_.CreateDirectory(fiber, path);
  }
  absl::Status RemoveDirectory(Fiber& fiber, const std::string& path) override {
    return base_.RemoveDirectory(fiber, path);
  }
  absl::Status SyncDirectory(Fiber& fiber, const std::string& path) override {
    return base_.SyncDirectory(fiber, path);
  }
  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& path) override {
    return base_.List(fiber, path);
  }
  absl::StatusOr<bool> Exists(Fiber& fiber, const std::string& path) override {
    return base_.Exists(fiber, path);
  }
  absl::StatusOr<runtime::Space> FreeSpace(Fiber& fiber) override { return base_.FreeSpace(fiber); }
  uint64_t BootId() const override { return base_.BootId(); }

 private:
  runtime::Disk& base_;
  const runtime::Cipher* const cipher_;
  runtime::Random& random_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_SEALED_DISK_H_
