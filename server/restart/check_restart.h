// --check-restart: this program and these flags rehearse the start of a member that may still run.
#ifndef LOCKSTEP_SERVER_RESTART_CHECK_RESTART_H_
#define LOCKSTEP_SERVER_RESTART_CHECK_RESTART_H_

#include <string>
#include <vector>

#include "framework/diagnostics/restart_module.h"
#include "server/serve.h"

namespace lockstep::server {

struct RestartVerdict final {
  std::vector<diagnostics::Obstacle> obstacles;
  std::vector<std::string> notes;  // what could not be tried
};

// Changes nothing. Blocks.
RestartVerdict CheckRestartBlocking(ServePlan plan, const NodeService& service);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_CHECK_RESTART_H_
