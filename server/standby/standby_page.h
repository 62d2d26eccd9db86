// What a standby tells about itself over HTTP. It has none of the data, so anybody may read it.
#ifndef LOCKSTEP_SERVER_STANDBY_STANDBY_PAGE_H_
#define LOCKSTEP_SERVER_STANDBY_STANDBY_PAGE_H_

#include <functional>
#include <memory>

#include "framework/backups/standby/standby.h"
#include "framework/health/standby_report.h"
#include "lockstep/module.h"

namespace lockstep::server {

health::StandbyReport ReportOfStandby(const replica::NodeOptions& options,
                                      const backups::StandbyStatus& status);
using StandbyReporter = std::function<health::StandbyReport()>;

// Answers that page, the probes and /metrics while no node serves reads.
std::unique_ptr<edge::HttpHandler> MakeLoadingPages(StandbyReporter report);
// Adds the page, the metrics and a finding to the node that serves reads.
void AddStandbyPage(StandbyReporter report, replica::NodeOptions& options);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_STANDBY_STANDBY_PAGE_H_
