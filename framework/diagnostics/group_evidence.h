// The part of a report that covers the whole cluster.
#ifndef LOCKSTEP_FRAMEWORK_DIAGNOSTICS_GROUP_EVIDENCE_H_
#define LOCKSTEP_FRAMEWORK_DIAGNOSTICS_GROUP_EVIDENCE_H_

#include "framework/health/report.h"
#include "framework/node/group_client.h"

namespace lockstep::diagnostics {

// Takes a census in which every group commits an empty entry, asks the modules about the cluster,
// and adds the results to the report. Takes up to 6 s. Suspends.
void AddGroupEvidence(Fiber& fiber, replica::GroupClient& first, boost::json::object& report);

}  // namespace lockstep::diagnostics

#endif  // LOCKSTEP_FRAMEWORK_DIAGNOSTICS_GROUP_EVIDENCE_H_
