// SlotManager: opens the slots that the map places on this node, and keeps them in step with the
// main group.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_MANAGER_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_MANAGER_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/placement/controller.h"
#include "framework/service/relay.h"
#include "framework/service/slots/slot_set.h"

namespace lockstep::service {

// For the fibers of shard 0. Borrows the groups and the relay.
class SlotManager final {
 public:
  // Of the node.
  struct Facts final {
    std::string zone;
    uint64_t disk_reserve_bytes = 0;
  };

  SlotManager(ServiceGroups& groups, Relay& relay, const Facts& facts);

  // Sets what the node needs to open and to restore slots.
  static void Configure(replica::NodeOptions& options, Handlers handlers, size_t scan_bytes_max);

  placement::Controller& controller() { return controller_; }
  // As in Module.
  void AddMethods(edge::GrpcRegistry& registry);
  absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, MonoTime deadline);

 private:
  void SpawnHosting(fiber::Scope& work, replica::GroupHost& host);
  [[noreturn]] void FollowMap(Fiber& fiber, replica::GroupHost& host);
  absl::StatusOr<std::string> Operate(Fiber& fiber, const edge::GrpcRequest& call);
  absl::Status AwaitCreated(Fiber& fiber, MonoTime deadline);
  // Starts a slot that this node leads, and passes a release of the outbox on to it.
  absl::Status FollowMain(Fiber& fiber, uint32_t slot);
  std::vector<replica::PlacedGroup> Locate() const;

  ServiceGroups& groups_;
  Relay& relay_;
  SlotSet set_;
  const replica::PlacedBackup backup_;
  placement::Controller controller_;
  uint32_t version_before_pins_ = 0;  // of the main group
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_MANAGER_H_
