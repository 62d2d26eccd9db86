// Makes Service::IgnoreStoredType take effect in groups that get no commands.
//
// A replica deletes the records of an ignored name with the next command that it applies. So each
// member proposes an empty one where its own replica still has such records.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_IGNORED_RECORDS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_IGNORED_RECORDS_H_

#include "framework/service/service_groups.h"

namespace lockstep::service {

// For a fiber of shard 0. A peer's snapshot can bring the records back. That peer's own command
// then deletes them here too, unless the slot has moved, so this looks again at each new map.
[[noreturn]] void DeleteIgnoredRecords(Fiber& fiber, ServiceGroups& groups);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_IGNORED_RECORDS_H_
