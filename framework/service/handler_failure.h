// Tells a handler's own mistakes, which every replica sees alike, from a member's local trouble.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_FAILURE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_FAILURE_H_

#include <string>

#include "absl/status/status.h"

namespace lockstep::service {

// Thrown to leave a handler. It is no std::exception, which handlers may catch.
struct HandlerFailure final {
  // For the caller. Replicas compare it, so it has nothing that differs between compatible builds.
  std::string message;
  std::string detail{};  // for the log
  // Any other code says that the call was refused, and that the handler made no mistake.
  absl::StatusCode code = absl::StatusCode::kInternal;
  // The framework is not ready for this call. One without a caller runs again later.
  bool must_wait = false;

  std::string ToString() const { return detail.empty() ? message : message + ": " + detail; }
};

// Leaves the running handler.
[[noreturn]] void FailHandler(std::string message, std::string detail = "");
[[noreturn]] void RefuseCall(absl::StatusCode code, std::string message);
[[noreturn]] void PostponeHandler(std::string message);

// Describes the exception that is being handled. Rethrows one that other replicas may not get:
// fiber::Cancelled, StoreFailed, or a lack of memory, files or space.
HandlerFailure CurrentFailure();

// Whether this is what a StatusOr holds after `return absl::OkStatus()`.
bool IsMissingValue(const absl::Status& status);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_FAILURE_H_
