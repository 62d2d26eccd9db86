#include "framework/service/authenticator.h"

#include <string_view>

#include "framework/base/status_macros.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"

namespace lockstep::service {

absl::StatusOr<Authenticator::Answer> Authenticator::Identify(Fiber& fiber, const Caller& caller,
                                                              std::optional<int64_t> staleness_ns,
                                                              MonoTime deadline) {
  if (groups_.handlers().Authenticator() == nullptr) return Answer();
  GroupCall call{.bytes = internal::EncodeRequest(kAuthenticateQuery, EncodeCaller(caller)),
                 .is_of_client = true};
  // A handler that reads no table needs no round trip to the leader.
  for (bool catches_up = depends_on_state_;; catches_up = true) {
    if (catches_up) call.staleness_ns = staleness_ns;
    ASSIGN_OR_RETURN(const std::string bytes, groups_.main().Run(fiber, call, deadline));
    const auto found = Decoded<Identification>(bytes);
    depends_on_state_ = found.depends_on_state;
    if (found.depends_on_state && !catches_up) continue;
    if (!found.result) return Answer{std::nullopt, catches_up};
    ASSIGN_OR_RETURN(const std::string_view principal,
                     groups_.DecodeForClient(fiber, *found.result));
    return Answer{std::string(principal), catches_up};
  }
}

absl::Status Authenticator::Screen(Fiber& fiber, const Caller& caller, MonoTime deadline) {
  absl::Status stale = Identify(fiber, caller, std::nullopt, deadline).status();
  // A standby has nothing newer.
  if (stale.ok() || groups_.is_standby()) return stale;
  return Identify(fiber, caller, 0, deadline).status();
}

}  // namespace lockstep::service
