// PartitionGrants: what the roles of the main keyspace allow in the partitions.
//
// A permission counts only if its key begins with kGrantPrefix. So a role for all keys of the main
// keyspace has no access.
#ifndef LOCKSTEP_KV_CLUSTER_PARTITION_GRANTS_H_
#define LOCKSTEP_KV_CLUSTER_PARTITION_GRANTS_H_

#include <map>
#include <memory>
#include <string>

#include "kv/api/caller.h"
#include "kv/partitions/access.h"

namespace lockstep::system {

inline constexpr char kGrantPrefix[] = "lockstep:partitions/";

// Used on shard 0. Borrows the caller, and reads this node's replica as it is.
class PartitionGrants final {
 public:
  using Found = absl::StatusOr<std::shared_ptr<const ranges::Grants>>;

  explicit PartitionGrants(kv::Caller& main) : main_(main) {}

  // As Gateway::FindGrants. Refuses a user without any grant, in etcd's words. Suspends.
  Found Find(Fiber& fiber, const edge::GrpcRequest& call, ranges::Login& login);

 private:
  kv::Reply Ask(Fiber& fiber, const ranges::Login& login, kv::AuthOp op,
                const std::string& request);
  Found FindOfUser(Fiber& fiber, const ranges::Login& login);
  Found Load(Fiber& fiber, const ranges::Login& login);

  kv::Caller& main_;
  uint64_t revision_ = 0;  // of users and roles, at which the cache holds
  std::map<std::string, std::shared_ptr<const ranges::Grants>> by_user_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PARTITION_GRANTS_H_
