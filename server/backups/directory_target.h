// A backup target in a directory of this machine.
#ifndef LOCKSTEP_SERVER_BACKUPS_DIRECTORY_TARGET_H_
#define LOCKSTEP_SERVER_BACKUPS_DIRECTORY_TARGET_H_

#include <cstdint>
#include <memory>
#include <string>

#include "framework/backups/target.h"
#include "framework/runtime/offload.h"

namespace lockstep::server {

// If the target is on the file system of `data_dir`, a write fails unless it leaves `bytes` free.
struct DiskReserve final {
  std::string data_dir{};
  uint64_t bytes = 0;
};

// `prefix` is empty or ends with '/'. The directory is never created, because a missing one may be
// an unmounted volume.
std::unique_ptr<backups::Target> MakeDirectoryTarget(runtime::Offload& offload,
                                                     const std::string& prefix,
                                                     const DiskReserve& reserve);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_DIRECTORY_TARGET_H_
