// Gives a node its reports for `lockstep doctor`, and the metrics lockstep_health_*.
#ifndef LOCKSTEP_FRAMEWORK_DIAGNOSTICS_HEALTH_MODULE_H_
#define LOCKSTEP_FRAMEWORK_DIAGNOSTICS_HEALTH_MODULE_H_

#include <functional>
#include <map>
#include <string>

#include "framework/health/report.h"
#include "framework/node/node_options.h"

namespace lockstep::diagnostics {

struct HealthOptions final {
  // The settings that all members should share, by the names of their flags. No secrets.
  std::map<std::string, std::string> settings{};
  // Null, or sets "data_dir", "certificates" and "backups", and adds conditions. May suspend.
  std::function<void(Fiber&, replica::GroupClient&, runtime::Environment&,
                     boost::json::object& report)>
      add_facts{};
  // Null, or has the backups' targets read again unless that was done within `max_age`. Suspends.
  std::function<void(Fiber&, replica::GroupClient&, Duration max_age)> examine_backups{};
};

// Sets NodeOptions::diagnose, and adds the module. While somebody scrapes /metrics, the leader
// assesses the whole cluster in the background, and every other member only itself.
void AddHealthModel(replica::NodeOptions& node, HealthOptions options);

}  // namespace lockstep::diagnostics

#endif  // LOCKSTEP_FRAMEWORK_DIAGNOSTICS_HEALTH_MODULE_H_
