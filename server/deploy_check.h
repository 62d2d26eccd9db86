// --check-deploy and --print-manifest: whether this program may replace the one that a cluster
// runs.
#ifndef LOCKSTEP_SERVER_DEPLOY_CHECK_H_
#define LOCKSTEP_SERVER_DEPLOY_CHECK_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/recovery/restored_groups.h"
#include "server/serve.h"

namespace lockstep::server {

struct DeployVerdict final {
  std::vector<std::string> problems;  // empty: the deploy is safe
  std::vector<std::string> notes;     // what was checked, and what can be deleted
};

// `source` is a backup, as a path or an S3 URL, or a file with the manifest of an earlier build. A
// backup is restored into the temporary directory, encrypted with a key that is never stored. An
// error means that the source could not be checked. Blocks.
absl::StatusOr<DeployVerdict> CheckDeployBlocking(const std::string& source,
                                                  const std::string& backup_key_file,
                                                  const ServePlan& plan, const NodeService& service,
                                                  const replica::RecoveryReport& report);

// FAILED_PRECONDITION: the service is a plain state machine.
absl::StatusOr<std::string> ManifestOf(const ServePlan& plan, const NodeService& service);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DEPLOY_CHECK_H_
