// The log archive keeps a group's segments as its followers do, and independently of them.
#ifndef LOCKSTEP_FRAMEWORK_LOG_ARCHIVE_KEEPER_H_
#define LOCKSTEP_FRAMEWORK_LOG_ARCHIVE_KEEPER_H_

#include <cstdint>

#include "framework/base/ids.h"

namespace lockstep::replica {

// Log::KeepFor holds one index for each id. This is the id of the archive's index for the group.
// No group has it: it is the complement of the group's own.
inline GroupId ArchiveKeeperOf(GroupId group) { return GroupId(~group.value()); }

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_ARCHIVE_KEEPER_H_
