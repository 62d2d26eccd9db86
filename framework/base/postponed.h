// The error of a command that had no effect because its group holds too many large results.
#ifndef LOCKSTEP_FRAMEWORK_BASE_POSTPONED_H_
#define LOCKSTEP_FRAMEWORK_BASE_POSTPONED_H_

#include "absl/status/status.h"

namespace lockstep::base {

// It travels between nodes, so its text must not change.
inline absl::Status PostponedError() {
  return absl::ResourceExhaustedError(
      "earlier commands hold too many large results; nothing was written, so try again");
}

inline bool IsPostponed(const absl::Status& status) {
  return absl::IsResourceExhausted(status) && status.message() == PostponedError().message();
}

}  // namespace lockstep::base

#endif  // LOCKSTEP_FRAMEWORK_BASE_POSTPONED_H_
