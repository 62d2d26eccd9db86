// Ranges/Hold: holds on the partitions' history that clients name. They are rows beside those of
// the nodes (history_holds.h), with the expiry in place of the last renewal.
#ifndef LOCKSTEP_KV_CLUSTER_NAMED_HOLDS_H_
#define LOCKSTEP_KV_CLUSTER_NAMED_HOLDS_H_

#include <memory>
#include <string>

#include "framework/edge/grpc/grpc_service.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/cluster/partition_grants.h"
#include "kv/partitions/partitions.h"

namespace lockstep::system {

// The value is "STAMP EXPIRES OWNER". A node's hold has no owner, nor has one from before 0.5.
struct HoldRow final {
  // The owner for all who may write every key. Any other is a user's name in hexadecimal.
  static constexpr char kWriters[] = "*";

  static HoldRow Of(const SystemRow& row);

  ranges::Stamp stamp = 0;
  ranges::Stamp expires = 0;
  std::string owner;
  bool is_of_backup = false;
};

// Whether the row is a hold with a name that ranges::HoldNameOf gives to a chain of backups.
bool IsHoldOfChain(const SystemRow& row);

struct NamedHoldParts final {
  CatalogFollower& follower;
  ranges::Partitions& partitions;
  PartitionGrants& grants;
  ClusterId cluster;
  Duration request_timeout;
};

// Also registers Ranges/NoteRestore, which spares the stamps that are held.
void RegisterNamedHolds(edge::GrpcRegistry& registry, const NamedHoldParts& parts);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_NAMED_HOLDS_H_
