#include "kv/undo/history.h"

#include "absl/time/time.h"

namespace lockstep::undo {

WriteState StateAfterChange(const Write& write, const std::string* value, int64_t lease) {
  const bool is_done =
      value == nullptr ? !write.value : *value == write.value && lease == write.lease;
  return is_done ? WriteState::kDone : WriteState::kOvertaken;
}

std::string FormatMillis(int64_t time_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(time_ms),
                          absl::UTCTimeZone());
}

}  // namespace lockstep::undo
