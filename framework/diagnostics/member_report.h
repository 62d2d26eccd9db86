// The facts that a member gives to the health model (framework/health).
#ifndef LOCKSTEP_FRAMEWORK_DIAGNOSTICS_MEMBER_REPORT_H_
#define LOCKSTEP_FRAMEWORK_DIAGNOSTICS_MEMBER_REPORT_H_

#include <string>

#include "absl/status/statusor.h"
#include "framework/health/report.h"
#include "framework/node/group_client.h"
#include "framework/node/node_options.h"

namespace lockstep::diagnostics {

// "0.5.0"
const char* Release();

// A member's id as reports have it: hexadecimal, and empty for 0.
std::string ShownId(NodeId id);

// What health::ParseReport reads, without the facts that only a server has. Needs no quorum, and
// has no secrets. Suspends.
absl::StatusOr<boost::json::object> ReportMember(Fiber& fiber, replica::GroupClient& group,
                                                 runtime::Environment& environment,
                                                 const replica::NodeOptions& options);

}  // namespace lockstep::diagnostics

#endif  // LOCKSTEP_FRAMEWORK_DIAGNOSTICS_MEMBER_REPORT_H_
