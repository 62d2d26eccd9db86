// Tells a --force-new-cluster that was left on from one that asks for a recovery. A start with the
// flag marks the data directory, and a start without it removes the mark.
#ifndef LOCKSTEP_SERVER_DIRECTORY_FORCED_MARK_H_
#define LOCKSTEP_SERVER_DIRECTORY_FORCED_MARK_H_

#include <string>

#include "absl/status/status.h"

namespace lockstep::server {

// False in a file-by-file copy of a marked directory.
bool HasForcedMarkBlocking(const std::string& data_dir);

// Durable on return. Call it after ClaimForServiceBlocking.
absl::Status WriteForcedMarkBlocking(const std::string& data_dir);

absl::Status RemoveForcedMarkBlocking(const std::string& data_dir);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_FORCED_MARK_H_
