// Seeding and inspecting a shard that may be encrypted. A null cipher means that it is not.
#ifndef LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_SEALED_DIRECTORY_H_
#define LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_SEALED_DIRECTORY_H_

#include <string>
#include <vector>

#include "framework/node/backup/seed.h"
#include "framework/node/directory/inspect.h"
#include "framework/runtime/cipher.h"

namespace lockstep::replica {

// As in seed.h.
absl::Status SeedLog(Fiber& fiber, runtime::Environment& environment, const std::string& directory,
                     ClusterId cluster, const std::vector<GroupSeed>& groups,
                     const runtime::Cipher* cipher);

// As in inspect.h. `disk` is a SealedDisk with the same cipher.
ShardReport InspectShard(Fiber& fiber, runtime::Disk& disk, const InspectOptions& options,
                         const runtime::Cipher* cipher);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_SEALED_DIRECTORY_H_
