// The time zone of this process. Simulated code is given its zone instead.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_MACHINE_ZONE_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_MACHINE_ZONE_H_

#include <cstdint>

#include "docs-memory/query/time_zone.h"

namespace lockstep::docs {

// The zone that TZ or /etc/localtime names. If it has no known name, its offset at `now_ms`.
TimeZone MachineZone(int64_t now_ms);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_MACHINE_ZONE_H_
