#include "framework/store/pinned_files.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "framework/store/fork_safety.h"
#include "framework/store/redirected_files.h"

namespace lockstep::store {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

constexpr std::string_view kDescriptorPaths = "/proc/self/fd/";

using Inode = std::pair<dev_t, ino_t>;

std::optional<Inode> InodeAt(int at_fd, const std::string& path) {
  struct stat status = {};
  if (fstatat(at_fd, path.c_str(), &status, AT_EMPTY_PATH) != 0) return std::nullopt;
  return Inode(status.st_dev, status.st_ino);
}

struct DirectoryPin final {
  explicit DirectoryPin(int descriptor) : fd(descriptor) {}
  DirectoryPin(const DirectoryPin&) = delete;
  DirectoryPin& operator=(const DirectoryPin&) = delete;
  ~DirectoryPin() { close(fd); }

  const int fd;
  const std::optional<Inode> inode = InodeAt(fd, "");
  const std::string path = std::string(kDescriptorPaths) + std::to_string(fd);
  const bool has_path = InodeAt(AT_FDCWD, path) == inode;
};

// RocksDB detects a second opening within a process by the lock file's path, so all users of a
// directory share one descriptor. Null: see errno.
std::shared_ptr<const DirectoryPin> PinDirectory(const std::string& path) {
  struct Pins final {
    std::mutex mutex;
    std::map<std::optional<Inode>, std::weak_ptr<const DirectoryPin>> by_inode;
    size_t fork_depth = 0;
  };
  const ForkGuard no_fork;
  static auto* const pins = new Pins;  // stores may close in exit handlers
  const int fd = open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return nullptr;
  auto pin = std::make_shared<const DirectoryPin>(fd);
  const std::lock_guard lock(pins->mutex);
  // A forked child may have closed the descriptors that it inherited.
  if (std::exchange(pins->fork_depth, ForkDepth()) != ForkDepth()) pins->by_inode.clear();
  std::erase_if(pins->by_inode, [](const auto& one) { return one.second.expired(); });
  if (auto shared = pins->by_inode[pin->inode].lock()) return shared;
  pins->by_inode[pin->inode] = pin;
  return pin;
}

class PinnedFiles final : public rocksdb::FileSystemWrapper {
 public:
  explicit PinnedFiles(const std::string& directory)
      : FileSystemWrapper(RedirectFiles(RealEnv()->GetFileSystem(),
                                        [this](const std::string& name) { return Resolve(name); })),
        directory_(directory.substr(0, directory.find_last_not_of('/') + 1)),
        pin_(PinDirectory(directory)) {}
  const char* Name() const override { return "PinnedFiles"; }

  // DB::Open calls this before it writes a file or starts a background job.
  IOStatus CreateDirIfMissing(const std::string& name, const IOOptions& options,
                              IODebugContext* debug) override {
    IOStatus created = target()->CreateDirIfMissing(name, options, debug);
    if (!created.ok() || pin_ != nullptr) return created;
    pin_ = PinDirectory(directory_);
    return pin_ != nullptr ? created : IOStatus::IOError(directory_, std::strerror(errno));
  }

  IOStatus LockFile(const std::string& name, const IOOptions& options, rocksdb::FileLock** result,
                    IODebugContext* debug) override {
    // A forked child inherits RocksDB's list of locked paths but no lock, so it spells them anew.
    std::string path = Resolve(name);
    if (path.starts_with('/')) path.insert(0, ForkDepth(), '/');
    const ForkGuard no_fork;
    return RealEnv()->GetFileSystem()->LockFile(path, options, result, debug);
  }
  IOStatus UnlockFile(rocksdb::FileLock* lock, const IOOptions& options,
                      IODebugContext* debug) override {
    const ForkGuard no_fork;
    return target()->UnlockFile(lock, options, debug);
  }

 private:
  std::string Resolve(const std::string& name) const {
    if (pin_ == nullptr || (name != directory_ && !name.starts_with(directory_ + "/"))) return name;
    if (!pin_->has_path && InodeAt(AT_FDCWD, directory_) == pin_->inode) return name;
    return pin_->path + name.substr(directory_.size());
  }

  const std::string directory_;
  std::shared_ptr<const DirectoryPin> pin_;
};

}  // namespace

std::unique_ptr<rocksdb::Env> PinnedEnv(const std::string& directory) {
  return WithThreadsAfterFork(rocksdb::NewCompositeEnv(std::make_shared<PinnedFiles>(directory)));
}

std::string WithDirectoryNames(std::string message) {
  for (size_t at = message.find(kDescriptorPaths); at != message.npos;
       at = message.find(kDescriptorPaths, at + 1)) {
    const size_t size = message.find_first_not_of("0123456789", at + kDescriptorPaths.size()) - at;
    std::error_code error;
    const std::string name = std::filesystem::read_symlink(message.substr(at, size), error);
    if (error) continue;
    message.replace(at, size, name);
    at += name.size();
  }
  return message;
}

}  // namespace lockstep::store
