// ClusterApi: the console's calls on a cluster, in proto3's JSON.
#ifndef LOCKSTEP_CLI_CONSOLE_CLUSTER_API_H_
#define LOCKSTEP_CLI_CONSOLE_CLUSTER_API_H_

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cli/console/sessions.h"
#include "framework/edge/http/http_types.h"
#include "framework/gateway/message_json.h"

namespace lockstep::console {

class ClusterApi final {
 public:
  // The options are borrowed.
  explicit ClusterApi(const Options& options);

  // `name` is the path after "/api". The cluster belongs to the session. Suspends.
  absl::StatusOr<edge::HttpResponse> Call(Fiber& fiber, const std::shared_ptr<Session>& session,
                                          Cluster& cluster, std::string_view name,
                                          const edge::HttpRequest& request) const;
  // Converts a request body to a message of this type. INVALID_ARGUMENT, RESOURCE_EXHAUSTED.
  absl::StatusOr<std::string> Parse(const std::string& type, std::string_view body) const;

 private:
  absl::StatusOr<std::string> CallUnary(Fiber& fiber, Cluster& cluster, std::string_view name,
                                        const edge::HttpRequest& request) const;
  absl::StatusOr<std::string> Forward(Fiber& fiber, Cluster& cluster, std::string_view method,
                                      std::string_view body) const;
  absl::StatusOr<std::string> Overview(Fiber& fiber, Cluster& cluster) const;
  absl::StatusOr<edge::HttpResponse> Watch(Fiber& fiber, const std::shared_ptr<Session>& session,
                                           Cluster& cluster, std::string_view body) const;

  const Options& options_;
  const gateway::MessageJson json_;
};

std::string JsonString(absl::string_view text);

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_CLUSTER_API_H_
