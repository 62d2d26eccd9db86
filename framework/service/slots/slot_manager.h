// SlotManager: opens the slots that the map places on this node, and keeps them in step with the
// main group.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_MANAGER_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_MANAGER_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/node/modules/group_manager.h"
#include "framework/service/relay.h"
#include "framework/service/slots/slot_balancer.h"

namespace lockstep::service {

// For the fibers of shard 0. Borrows the groups and the relay.
class SlotManager final : public replica::GroupManager {
 public:
  SlotManager(ServiceGroups& groups, Relay& relay, SlotBalancer::Facts facts);

  // Sets what the node needs to open and to restore slots.
  static void Configure(replica::NodeOptions& options, Handlers handlers, size_t scan_bytes_max);

  void SpawnHosting(fiber::Scope& work, replica::GroupHost& host) override;
  absl::Status ListGroups(Fiber& fiber, MonoTime deadline,
                          std::vector<replica::GroupPlan>& plans) override;
  const replica::PlacedBackup* placed_backup() const override { return &backup_; }
  // As in Module.
  absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, MonoTime deadline);
  void Examine(MonoTime now, std::vector<Condition>& found) const;

 private:
  [[noreturn]] void FollowMap(Fiber& fiber, replica::GroupHost& host);
  void Steer(Fiber& fiber, uint32_t slot);
  // Passes an upgrade and a release of the outbox on to a slot that this node leads.
  absl::Status FollowMain(Fiber& fiber, uint32_t slot);
  std::vector<replica::PlacedGroup> Locate() const;

  ServiceGroups& groups_;
  Relay& relay_;
  SlotBalancer balancer_;
  const replica::PlacedBackup backup_;
  struct Lag final {
    MonoTime since;
    MonoTime next_attempt;
  };
  std::map<uint32_t, Lag> lagging_;  // slots below the main group's version
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_MANAGER_H_
