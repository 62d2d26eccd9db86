// A service's manifest as text, so that a build can be checked against an earlier one without data.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_FILE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_FILE_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "lockstep/service.h"

namespace lockstep::service {

// All that the service declares and that outlives its process, one fact in each line. The same
// source gives the same text in every build. It holds no data of users. Runs the service's key and
// index functions on synthetic values. Does not suspend.
std::string WriteManifest(const Service& service);

// Why `service` must not replace the build that wrote `earlier`, by the rules of a member's start.
// It assumes that the cluster has reached that build's version, and has stored something of
// everything. Each sentence names the change and the way out. Empty: the build is compatible.
// INVALID_ARGUMENT, with the number of the line: `earlier` is not a manifest. Does not suspend.
absl::StatusOr<std::vector<std::string>> CheckManifest(const Service& service,
                                                       std::string_view earlier);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_FILE_H_
