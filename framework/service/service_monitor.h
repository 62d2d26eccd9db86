// ServiceMonitor: the conditions and metrics of a typed service. A group's leader reports its
// backlog.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_MONITOR_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_MONITOR_H_

#include <cstdint>
#include <vector>

#include "framework/base/early_warning.h"
#include "framework/service/backlog.h"
#include "framework/service/service_groups.h"

namespace lockstep::service {

// Borrows the groups. The methods suspend.
class ServiceMonitor final {
 public:
  explicit ServiceMonitor(ServiceGroups& groups) : groups_(groups) {}

  void Examine(Fiber& fiber, std::vector<Condition>& found);
  void WriteMetrics(Fiber& fiber, edge::MetricText& text);

 private:
  // Of all groups that this node leads, up to two seconds old.
  Backlog ReadBacklog(Fiber& fiber);
  void WriteOwnMetrics(Fiber& fiber, uint32_t slot, edge::MetricText& text);

  ServiceGroups& groups_;
  Backlog backlog_;
  MonoTime backlog_expires_;
  base::ProcedureTimer type_change_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_MONITOR_H_
