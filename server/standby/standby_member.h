// A member's time as a standby, on any environment (docs/operations/standby.md).
#ifndef LOCKSTEP_SERVER_STANDBY_STANDBY_MEMBER_H_
#define LOCKSTEP_SERVER_STANDBY_STANDBY_MEMBER_H_

#include <functional>
#include <memory>

#include "framework/backups/transfer.h"
#include "framework/node/node_options.h"

namespace lockstep::server {

// In the data directory. It names the history that this member has followed, and stays after the
// promotion.
inline constexpr char kFollowedPath[] = "standby/FOLLOWS";

struct StandbyMember final {
  // Returns the options of the member after its promotion, with its stores. It is called again for
  // each part that runs the service's code.
  std::function<replica::NodeOptions()> make_options;
  std::function<absl::StatusOr<std::unique_ptr<backups::Target>>(Fiber&)> open_target;
  backups::Key key;
  bool purges_files = false;  // see backups::Standby::Parts
};

// Follows the archive and serves reads, until the environment's disk holds a member of the promoted
// cluster. Any error is one of the disk or of the client addresses. FAILED_PRECONDITION: the disk
// has a member's data already. Suspends, and may be unwound.
absl::Status RunUntilPromoted(Fiber& fiber, runtime::Environment& environment,
                              const StandbyMember& member);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_STANDBY_STANDBY_MEMBER_H_
