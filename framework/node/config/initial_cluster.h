// --initial-cluster: whom a cluster begins with, and which ids that gives them. The rules are
// etcd's.
#ifndef LOCKSTEP_FRAMEWORK_NODE_CONFIG_INITIAL_CLUSTER_H_
#define LOCKSTEP_FRAMEWORK_NODE_CONFIG_INITIAL_CLUSTER_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "framework/members/member_list.h"
#include "framework/node/config/urls.h"

namespace lockstep::replica {

struct InitialMember final {
  std::string name;
  Urls urls;  // one per shard
};

// Of "n1=http://h1:2380,n2=http://h2:2380,...". INVALID_ARGUMENT names the part that is wrong.
absl::StatusOr<std::vector<InitialMember>> ParseInitialCluster(const std::string& text);

// Every member derives the same ids from the same flags. A member is its peer URLs and its
// cluster's token, whatever its name; a cluster is its members and the token.
NodeId MemberId(Urls urls, const std::string& token);
ClusterId IdOfCluster(const std::vector<NodeId>& members, const std::string& token);

// The members that a cluster begins with, sorted: their peer addresses, one per shard, and the
// names of those that have one.
std::vector<Member> InitialMembers(const std::map<NodeId, std::vector<runtime::Address>>& addresses,
                                   const std::map<NodeId, std::string>& names);

// The peer URLs that a member advertises must be the ones that the cluster knows of it.
// INVALID_ARGUMENT says which are missing where.
absl::Status CheckAdvertised(const InitialMember& self, const Urls& advertised);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_CONFIG_INITIAL_CLUSTER_H_
