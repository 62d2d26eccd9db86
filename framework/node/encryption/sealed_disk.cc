#include "framework/node/encryption/sealed_disk.h"

#include <utility>

#include "framework/base/status_macros.h"
#include "framework/node/encryption/record_file.h"

namespace lockstep::replica {

bool IsSealedPath(std::string_view path) {
  if (!path.starts_with("shard-")) return path == kSealedRescueName;
  const std::string_view inside = path.substr(path.find('/') + 1);
  return inside.starts_with("snapshots/") || inside.starts_with("outcomes/") ||
         inside.starts_with("GROUPS");
}

runtime::Environment SealedDisk::In(const runtime::Environment& other) {
  return {other.node,    other.shard,        other.scheduler, other.clock,
          other.random,  other.network,      *this,           other.offload,
          other.mailbox, other.fault_points, other.trace};
}

absl::StatusOr<std::unique_ptr<runtime::File>> SealedDisk::Open(Fiber& fiber,
                                                                const std::string& path,
                                                                runtime::OpenMode mode) {
  ASSIGN_OR_RETURN(std::unique_ptr<runtime::File> file, base_.Open(fiber, path, mode));
  if (cipher_ == nullptr || !IsSealedPath(path)) return file;
  return AsRecordFile(std::move(file), *cipher_, random_);
}

}  // namespace lockstep::replica
