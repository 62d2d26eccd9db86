// OpenDirectory: a directory that stays the same one when its name is moved, deleted or reused.
#ifndef LOCKSTEP_DISK_OPEN_DIRECTORY_H_
#define LOCKSTEP_DISK_OPEN_DIRECTORY_H_

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace lockstep::disk {

// Any thread may use it. All calls block.
class OpenDirectory final {
 public:
  // Follows symbolic links. Null: see errno.
  static std::shared_ptr<const OpenDirectory> Open(int at_fd, const std::string& path);
  OpenDirectory(const OpenDirectory&) = delete;
  OpenDirectory& operator=(const OpenDirectory&) = delete;
  ~OpenDirectory();

  int fd() const { return fd_; }
  bool IsAt(const std::string& path) const;
  // The names of its files that this process has open for writing. Nothing if /proc is missing.
  std::optional<std::set<std::string>> FilesBeingWritten() const;
  // A path through /proc that leads here while this object lives. `fallback` if /proc is missing.
  std::string StablePath(const std::string& fallback) const;

 private:
  explicit OpenDirectory(int fd) : fd_(fd) {}

  const int fd_;
};

// Whether the open file has no name any more. False if the file system does not tell.
bool IsUnlinked(int fd);

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_OPEN_DIRECTORY_H_
