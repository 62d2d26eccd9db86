// --standby-of: the time of a member before its promotion (docs/operations/standby.md).
#ifndef LOCKSTEP_SERVER_STANDBY_RUN_STANDBY_H_
#define LOCKSTEP_SERVER_STANDBY_RUN_STANDBY_H_

#include <functional>
#include <string>

#include "net/json_trace.h"
#include "server/serve.h"

namespace lockstep::server {

// Follows the plan's `standby_of` in the locked directory, and returns once that holds a member of
// the promoted cluster, which may be at once. `make_options` returns the member's options, with its
// stores. CANCELLED: SIGINT or SIGTERM came. FAILED_PRECONDITION: the directory has another
// member's data, and is unchanged. Blocks.
absl::Status RunStandbyBlocking(const ServePlan& plan, const std::string& data_dir,
                                const std::function<replica::NodeOptions()>& make_options,
                                const net::JsonTrace::Options& lines);

// FAILED_PRECONDITION: the directory is that of a standby that is not promoted. Blocks.
absl::Status CheckIsNoStandbyBlocking(const std::string& data_dir);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_STANDBY_RUN_STANDBY_H_
