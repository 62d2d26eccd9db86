// Times as people type them into a flag.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_TYPED_TIME_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_TYPED_TIME_H_

#include <optional>
#include <string>

#include "framework/base/time.h"

namespace lockstep::backups {

struct TypedTime final {
  WallTime time;         // as if in UTC, if it has no zone
  int precision_ms = 1;  // 60,000 for "14:03Z"
  bool has_zone = false;
};

// RFC 3339, also with a space, with "UTC" or without seconds, as `date` and people write it.
// Nothing if it is no such time after 1970.
std::optional<TypedTime> ParseTypedTime(const std::string& text);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_TYPED_TIME_H_
