// Finds out whether a running member would come back from a restart: for `lockstep doctor`,
// `lockstep member check` and the gauge lockstep_restart_obstacles.
#ifndef LOCKSTEP_FRAMEWORK_DIAGNOSTICS_RESTART_MODULE_H_
#define LOCKSTEP_FRAMEWORK_DIAGNOSTICS_RESTART_MODULE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "framework/diagnostics/peer_probe.h"
#include "framework/node/node_options.h"
#include "lockstep/health.h"

namespace lockstep::diagnostics {

inline constexpr char kCannotRestart[] = "cannot_restart";

// One reason for which a member would not come back.
struct Obstacle final {
  std::string cause;
  std::string way_out;  // one or two sentences
  Condition::Severity severity = Condition::Severity::kCritical;
};

// How far a start would get on the member's own host.
struct RehearsedStart final {
  std::vector<Obstacle> obstacles{};
  // What the new process would dial its peers with. Null: the same as the running one.
  std::shared_ptr<runtime::Network> peers{};
  // False: it would listen elsewhere or with another scheme, so no peer can try that now.
  bool keeps_peer_port = true;
};

// Runs the start's code without its effects. One runs at a time. May suspend.
using StartRehearsal =
    std::function<RehearsedStart(Fiber&, runtime::Environment&, const replica::MemberList&)>;

// Adds the module. It rehearses in the background and on request: first `rehearse`, and then new
// connections to and from each peer that answers on the old ones.
void AddRestartCheck(replica::NodeOptions& node, StartRehearsal rehearse);

// For a probe of `peer` that has failed.
Obstacle FailedDial(const replica::Member& peer, const PeerProbe& probe);

}  // namespace lockstep::diagnostics

#endif  // LOCKSTEP_FRAMEWORK_DIAGNOSTICS_RESTART_MODULE_H_
