// ClusterRows: the rows of the system group that only tell what is: the nodes, and the last
// backups.
#ifndef LOCKSTEP_KV_CLUSTER_CLUSTER_ROWS_H_
#define LOCKSTEP_KV_CLUSTER_CLUSTER_ROWS_H_

#include <cstdint>
#include <map>
#include <string>

#include "framework/fiber/sync.h"
#include "framework/runtime/environment.h"
#include "kv/cluster/catalog_follower.h"

namespace lockstep::system {

// The version of the member list that the rows about nodes copy.
inline constexpr char kMembersVersionKey[] = "_/cluster/members-version";

// Used on shard 0. Borrows what it is made of.
class ClusterRows final {
 public:
  // `peer_scheme`: "http://" or "https://".
  ClusterRows(CatalogFollower& follower, runtime::Environment& environment, std::string peer_scheme)
      : follower_(follower), environment_(environment), peer_scheme_(std::move(peer_scheme)) {}

  // This node has sent a snapshot of the keyspace. Does not suspend.
  void NoteBackup(const std::string& keyspace, uint64_t bytes);
  // Writes the rows, once the system group is there. The leader writes those of the nodes.
  [[noreturn]] void Run(Fiber& fiber);

 private:
  absl::Status WriteNodes(Fiber& fiber);
  void WriteBackups(Fiber& fiber);

  CatalogFollower& follower_;
  runtime::Environment& environment_;
  const std::string peer_scheme_;
  std::map<std::string, std::string> backups_;  // rows that are not written yet
  fiber::WaitQueue work_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_CLUSTER_ROWS_H_
