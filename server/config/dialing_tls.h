// The certificates that a node shows when it dials, if they differ from those that it serves with.
#ifndef LOCKSTEP_SERVER_CONFIG_DIALING_TLS_H_
#define LOCKSTEP_SERVER_CONFIG_DIALING_TLS_H_

#include "absl/status/status.h"
#include "server/config/serve_settings.h"
#include "server/serve.h"

namespace lockstep::server {

// Puts --peer-client-cert-file into `plan.config.peer_dial_tls`, and --client-cert-file into
// `plan.join`. Flags without a use go into `plan.ignored`. INVALID_ARGUMENT names the flag.
absl::Status PlanDialingTls(const ServeSettings& settings, ServePlan& plan);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_DIALING_TLS_H_
