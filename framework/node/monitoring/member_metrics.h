// The metrics of Raft, the log and the peers, under etcd's names. Every service has them, so one
// set of alerts serves all.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MONITORING_MEMBER_METRICS_H_
#define LOCKSTEP_FRAMEWORK_NODE_MONITORING_MEMBER_METRICS_H_

#include "framework/edge/metric_text.h"
#include "framework/node/group_client.h"

namespace lockstep::replica {

// Leaves out what the node cannot tell now. Suspends.
void WriteMemberMetrics(Fiber& fiber, GroupClient& client, NodeId self, edge::MetricText& text);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MONITORING_MEMBER_METRICS_H_
