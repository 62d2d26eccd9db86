// Whether this process could use a file or a directory. They leave nothing behind, and block.
// Errors name the failing call, the path and the system's reason.
#ifndef LOCKSTEP_DISK_ACCESS_PROBES_H_
#define LOCKSTEP_DISK_ACCESS_PROBES_H_

#include <string>

#include "absl/status/status.h"

namespace lockstep::disk {

absl::Status ProbeReadingBlocking(const std::string& file);
// Whether the file opens for writing, or else could be created.
absl::Status ProbeWritingBlocking(const std::string& file);
// Whether the file, if it exists, could be read and written. Does not open it, because closing a
// file releases the POSIX locks that this process has on it.
absl::Status ProbeChangingBlocking(const std::string& file);
// Creates a file in the directory, writes a block and syncs it.
absl::Status ProbeNewFileBlocking(const std::string& directory);
// Whether the directory can be listed and changed, and its files can be read.
absl::Status ProbeContentsBlocking(const std::string& directory);

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_ACCESS_PROBES_H_
