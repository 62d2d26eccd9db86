// Keeps the records of the manifest current in groups that get no commands.
//
// A replica changes its records with the next command that it applies. So each member proposes an
// empty one where its own replica has such a change pending.
//
// Both functions are for a fiber of shard 0. A peer's snapshot can bring old records back. That
// peer's own command then changes them here too, unless the slot has moved, so both look again at
// each new map.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_RECORD_UPKEEP_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_RECORD_UPKEEP_H_

#include "framework/service/service_groups.h"

namespace lockstep::service {

// Makes Service::IgnoreStoredType take effect.
[[noreturn]] void DeleteIgnoredRecords(Fiber& fiber, ServiceGroups& groups);

// Gives each declared type that has rows a full entry, once the protocol version allows it.
[[noreturn]] void RecordDeclaredTypes(Fiber& fiber, ServiceGroups& groups);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_RECORD_UPKEEP_H_
