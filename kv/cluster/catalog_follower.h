// CatalogFollower: the newest catalog that this node knows.
//
// A cluster has no system group until somebody needs one. The main group's list of members then
// names its first voters, and every node that sees this opens it.
#ifndef LOCKSTEP_KV_CLUSTER_CATALOG_FOLLOWER_H_
#define LOCKSTEP_KV_CLUSTER_CATALOG_FOLLOWER_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/node/group_client.h"
#include "framework/node/group_host.h"
#include "kv/cluster/catalog.h"

namespace lockstep::system {

// Used on shard 0. Methods with a Fiber suspend.
class CatalogFollower final {
 public:
  CatalogFollower(const replica::GroupClient& main, runtime::Trace& trace)
      : main_(main), system_(main.Of(kSystemGroup)), trace_(trace) {}

  // Waits until the cluster has a system group, and opens it.
  void AwaitFounding(Fiber& fiber, replica::GroupHost& host);
  // Reads the catalog whenever it changes, and opens the groups that are placed on this node.
  [[noreturn]] void Follow(Fiber& fiber, replica::GroupHost& host, NodeId self);

  // Starts the system group if there is none. FAILED_PRECONDITION: a member is down or too old.
  absl::Status Found(Fiber& fiber, MonoTime deadline);
  // Makes catalog() the newest, and returns all rows. NOT_FOUND: there is no system group.
  // UNAVAILABLE.
  absl::StatusOr<std::vector<SystemRow>> Refresh(Fiber& fiber, MonoTime deadline);
  // The same without the rows, so it reads them only if the catalog has changed.
  absl::Status Sync(Fiber& fiber, MonoTime deadline);
  // `plan` may suspend. It says what to change of the newest catalog, and is asked again if
  // somebody else was first. `voters`: for new groups. After OK, catalog() has the change.
  // DEADLINE_EXCEEDED: it may or may not take effect.
  using Plan = absl::FunctionRef<absl::Status(const Catalog&, const std::vector<NodeId>& voters,
                                              SystemChange&)>;
  absl::Status Change(Fiber& fiber, MonoTime deadline, Plan plan);

  // Changes only while a fiber is suspended.
  const Catalog& catalog() const { return catalog_; }
  // Called with each new catalog, before any fiber sees it. Must not suspend.
  void set_on_change(std::function<void(const Catalog&)> on_change) {
    on_change_ = std::move(on_change);
  }
  // Woken when catalog() has changed.
  fiber::WaitQueue& changed() { return changed_; }
  replica::GroupClient& main() { return main_; }
  replica::GroupClient& system() { return system_; }

 private:
  // Empty: there are none, or this node cannot tell.
  std::vector<NodeId> Founders(Fiber& fiber);
  absl::StatusOr<std::vector<SystemRow>> Read(Fiber& fiber, std::string query);
  absl::StatusOr<std::vector<SystemRow>> Load(Fiber& fiber);
  absl::Status LoadIfChanged(Fiber& fiber);
  absl::Status CatchUp(Fiber& fiber, MonoTime deadline);

  replica::GroupClient main_;
  replica::GroupClient system_;
  runtime::Trace& trace_;
  Catalog catalog_;
  std::function<void(const Catalog&)> on_change_;
  fiber::WaitQueue changed_;
  fiber::Semaphore changing_{1};
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_CATALOG_FOLLOWER_H_
