// A zone is a name for nodes that may fail together.
#ifndef LOCKSTEP_FRAMEWORK_HEALTH_ZONES_H_
#define LOCKSTEP_FRAMEWORK_HEALTH_ZONES_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace lockstep::health {

// INVALID_ARGUMENT says what is allowed. An empty name stands for no zone.
absl::Status CheckZone(absl::string_view zone);

}  // namespace lockstep::health

#endif  // LOCKSTEP_FRAMEWORK_HEALTH_ZONES_H_
