// Cluster: one user's connections to the members of one keyspace.
#ifndef LOCKSTEP_CLI_CONSOLE_CLUSTER_H_
#define LOCKSTEP_CLI_CONSOLE_CLUSTER_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "server/admin/client.h"

namespace lockstep::console {

// Starts with the configured endpoints, and learns the other members in Survey. Several fibers may
// use it at once. All calls that take a fiber suspend.
class Cluster final {
 public:
  using Retry = server::Client::Retry;

  struct Node final {
    std::unique_ptr<server::Client> client;  // has one endpoint
    bool is_configured = false;
    // These are as of the last survey.
    bool has_leader = false;
    absl::StatusOr<std::string> status;  // an adminpb::StatusResponse

    const std::string& endpoint() const { return client->endpoints().front(); }
    // Has a short timeout.
    absl::StatusOr<std::string> Ask(Fiber& fiber, std::string_view method,
                                    const std::string& request = "");
  };
  using NodeRef = std::shared_ptr<Node>;

  // Does not connect yet. The loop outlives the cluster.
  static absl::StatusOr<std::unique_ptr<Cluster>> Open(Fiber& fiber, server::CommandLoop& loop,
                                                       const server::ClientOptions& options);
  // The same user at the ports of another keyspace.
  absl::StatusOr<std::unique_ptr<Cluster>> OpenKeyspace(Fiber& fiber, int port_offset) const;

  // client::Connection::Try over the nodes, the healthiest first, within --command-timeout.
  absl::StatusOr<std::string> Try(
      Fiber& fiber, Retry retry,
      absl::FunctionRef<edge::GrpcResult(Fiber&, const NodeRef&, MonoTime deadline)> attempt);
  absl::StatusOr<std::string> Call(Fiber& fiber, std::string_view method,
                                   const std::string& request, Retry retry);
  // Refreshes the status of every node and the member list.
  void Survey(Fiber& fiber);
  // Runs `work` for all nodes concurrently.
  void ForEachNode(Fiber& fiber, absl::FunctionRef<void(Fiber&, Node&)> work) const;

  const std::vector<NodeRef>& nodes() const { return nodes_; }
  // The last adminpb::MemberListResponse.
  const std::string& members() const { return members_; }

 private:
  Cluster(server::CommandLoop& loop, server::ClientOptions options)
      : loop_(loop), options_(std::move(options)) {}

  absl::Status AddNode(Fiber& fiber, const std::string& endpoint, bool is_configured);
  std::vector<NodeRef> Candidates() const;
  void Probe(Fiber& fiber, Node& node) const;
  bool MayDial(const std::string& url) const;
  std::vector<std::string> UrlsOfOtherMembers() const;
  // Returns whether there are new nodes.
  bool FollowMembers(Fiber& fiber);

  server::CommandLoop& loop_;
  const server::ClientOptions options_;
  std::vector<NodeRef> nodes_;
  std::string members_;
};

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_CLUSTER_H_
