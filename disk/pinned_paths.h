// PinnedPaths: resolves the paths of a PosixDisk.
#ifndef LOCKSTEP_DISK_PINNED_PATHS_H_
#define LOCKSTEP_DISK_PINNED_PATHS_H_

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "disk/open_directory.h"

namespace lockstep::disk {

// The log's directory and its parents stay open from their first use. If they are moved or deleted
// and another process creates new ones, paths still lead to the old ones. Any thread may use it.
class PinnedPaths final {
 public:
  // Arguments for the *at system calls.
  struct Place final {
    std::shared_ptr<const OpenDirectory> directory;
    std::string name;
    int fd() const { return directory->fd(); }
  };

  PinnedPaths(std::shared_ptr<const OpenDirectory> root, std::string log_directory)
      : root_(std::move(root)), log_directory_(std::move(log_directory)) {}

  // The name of `path` in its parent. Blocks.
  Place NameOf(const std::string& path);
  // The directory `path` itself. Blocks.
  Place Inside(const std::string& path) { return NameOf(path + "/."); }
  // To be called after this process has renamed, replaced or removed `path`.
  void Forget(const std::string& path);

 private:
  const std::shared_ptr<const OpenDirectory> root_;
  const std::string log_directory_;
  std::mutex mutex_;                                                    // guards what follows
  std::map<std::string, std::shared_ptr<const OpenDirectory>> pinned_;  // keys end in '/'
};

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_PINNED_PATHS_H_
