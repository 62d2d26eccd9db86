// Tells systemd when a node is ready. etcd's units have Type=notify, and systemd ends a service of
// that type if it never reports.
#ifndef LOCKSTEP_SERVER_PROCESS_SERVICE_MANAGER_H_
#define LOCKSTEP_SERVER_PROCESS_SERVICE_MANAGER_H_

#include "lockstep/module.h"

namespace lockstep::server {

// If NOTIFY_SOCKET is set, adds a module that sends READY=1 there
// (sd_notify(3)) once it has caught up with its cluster. A node that finds no leader in 5 s, or is
// still behind after 60 s, reports ready too: a restart would not help it. A report that cannot be
// sent is a warning in the log.
void ReportReadiness(replica::NodeOptions& options);
// Sends it at once, for a standby. Suspends.
void ReportReady(Fiber& fiber, runtime::Environment& environment);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_SERVICE_MANAGER_H_
