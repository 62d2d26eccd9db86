// `lockstep serve --join`: a node has itself added to a running cluster.
#ifndef LOCKSTEP_SERVER_SERVE_JOIN_H_
#define LOCKSTEP_SERVER_SERVE_JOIN_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/ids.h"
#include "framework/node/config/node_config.h"
#include "server/admin/client.h"

namespace lockstep::server {

// For a node without data: adds it as a member, unless an earlier try did, and makes `config` that
// of a node that joins these members. Suspends.
absl::Status AddSelf(Fiber& fiber, client::Connection& client, replica::NodeConfig& config);

// Asks for an adminpb::MemberListResponse. Suspends.
Client::Answer ListMembersForJoin(Fiber& fiber, client::Connection& client, bool is_linearizable);

// Describes a failed call. UNAVAILABLE: it may succeed later.
absl::Status JoinFailure(const Client::Answer& answer, const replica::NodeConfig& config);

// Removes the member of `member_list` that has this node's peer URLs, if any. Then adds this node
// under a new id, and puts its identity into `config`. UNAVAILABLE: try again. Suspends.
absl::Status JoinAsNewMember(Fiber& fiber, client::Connection& client, runtime::Network& peers,
                             const std::string& member_list, runtime::Random& random,
                             runtime::Trace& trace, replica::NodeConfig& config);

// For a node with data of the cluster `own`. FAILED_PRECONDITION: the endpoints belong to another.
// If they do not answer, all is taken to be well: all members may be starting. Suspends.
absl::Status CheckSameCluster(Fiber& fiber, client::Connection& client,
                              const std::vector<std::string>& urls, ClusterId own);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_SERVE_JOIN_H_
