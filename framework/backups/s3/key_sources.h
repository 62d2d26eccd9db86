// AWS's services that issue temporary keys: STS, a container's agent, and instance metadata.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_S3_KEY_SOURCES_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_S3_KEY_SOURCES_H_

#include <functional>
#include <memory>
#include <string>

#include "framework/backups/s3/credentials.h"
#include "framework/edge/http/outside_route.h"
#include "framework/runtime/clock.h"

namespace lockstep::backups {

struct KeyIssuer final {
  std::shared_ptr<edge::OutsideRoute> route;
  runtime::Clock& clock;  // outlives the source
};

// Called for each renewal, because tokens are rotated. May suspend.
using TokenReader = std::function<absl::StatusOr<std::string>(Fiber&)>;

// STS's AssumeRoleWithWebIdentity.
KeySource WebIdentityKeys(KeyIssuer sts, const std::string& role_arn,
                          const std::string& session_name, TokenReader read_token);
// ECS and EKS Pod Identity. An empty token is not sent.
KeySource ContainerKeys(KeyIssuer agent, TokenReader read_token);
// IMDSv2, without a fallback to version 1.
KeySource InstanceKeys(KeyIssuer metadata);

// Takes any bytes: STS's XML or the JSON of the other two. The lifetime counts from the response's
// Date header, so that a wrong local clock does not matter, and only without that from `now`.
absl::StatusOr<IssuedKeys> ParseIssuedKeys(const edge::HttpResponse& response, WallTime now);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_S3_KEY_SOURCES_H_
