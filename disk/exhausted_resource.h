// Which resource a failed call has run out of. One errno stands for several: ENOSPC also means that
// a file system with free bytes has no inodes left.
#ifndef LOCKSTEP_DISK_EXHAUSTED_RESOURCE_H_
#define LOCKSTEP_DISK_EXHAUSTED_RESOURCE_H_

#include <cstdint>
#include <string>

namespace lockstep::disk {

// A clause such as "its file system has used all 4096 inodes", or "" if `error` is about no
// resource. `path` need not exist. For ENOSPC, it asks the file system.
std::string ExhaustedResourceBlocking(int error, const std::string& path);

// Both are 0 if the file system reports none. Invariant: free <= total.
struct Inodes final {
  uint64_t total = 0;
  uint64_t free = 0;
};

// Of the file system that has `path`.
Inodes CountInodesBlocking(const std::string& path);
// Whether that file system is a tmpfs or a ramfs, whose files end with the machine's uptime.
bool IsInMemoryBlocking(const std::string& path);

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_EXHAUSTED_RESOURCE_H_
