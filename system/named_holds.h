// Ranges/Hold: holds on the partitions' history that clients name. They are rows beside those of
// the nodes (history_holds.h), with the expiry in place of the last renewal.
#ifndef LOCKSTEP_SYSTEM_NAMED_HOLDS_H_
#define LOCKSTEP_SYSTEM_NAMED_HOLDS_H_

#include <memory>

#include "framework/edge/grpc/grpc_service.h"
#include "ranges/partitions.h"
#include "system/partition_grants.h"

namespace lockstep::system {

struct NamedHoldParts final {
  replica::GroupClient& system;
  ranges::Partitions& partitions;
  PartitionGrants& grants;
  ClusterId cluster;
  Duration request_timeout;
  std::shared_ptr<const void> owner;  // of the references
};

void RegisterNamedHolds(edge::GrpcRegistry& registry, const NamedHoldParts& parts);

}  // namespace lockstep::system

#endif  // LOCKSTEP_SYSTEM_NAMED_HOLDS_H_
