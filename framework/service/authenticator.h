// Authenticator: runs a service's handler of kAuthentication for the calls of one node.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_AUTHENTICATOR_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_AUTHENTICATOR_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/service/service_groups.h"

namespace lockstep::service {

// Borrows the groups. Methods with a Fiber suspend.
class Authenticator final {
 public:
  struct Answer final {
    std::optional<std::string> principal{};  // nothing: the service has none at this version
    bool has_caught_up = false;              // the main group's replica has, as the call demands
  };

  explicit Authenticator(ServiceGroups& groups) : groups_(groups) {}

  // Returns the handler's error. `staleness_ns` is as in GroupCall.
  absl::StatusOr<Answer> Identify(Fiber& fiber, const Caller& caller,
                                  std::optional<int64_t> staleness_ns, MonoTime deadline);
  // Accepts by this replica's state, and asks the leader only before it refuses.
  absl::Status Screen(Fiber& fiber, const Caller& caller, MonoTime deadline);

 private:
  ServiceGroups& groups_;
  bool depends_on_state_ = false;  // at the last call
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_AUTHENTICATOR_H_
