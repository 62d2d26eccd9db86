// Relay: carries the letters of the groups that this node leads to their slots (channels.h).
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_RELAY_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_RELAY_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "framework/fiber/sync.h"
#include "framework/service/service_groups.h"

namespace lockstep::service {

// For the fibers of shard 0. Borrows the groups.
class Relay final {
 public:
  explicit Relay(ServiceGroups& groups) : groups_(groups) {}

  // Does nothing for a service without inboxes.
  void Spawn(fiber::Scope& work);
  // Asks all members to deliver no letter for a moment, so that a backup finds the slots at rest.
  // It is a best effort: the backup checks what it has pinned. Suspends.
  void PauseAll(Fiber& fiber);
  void ResumeAll() { resume_wanted_.WakeAll(); }
  // Reports letters that have waited for long.
  void Examine(MonoTime now, std::vector<Condition>& found) const;

 private:
  struct Channel final {
    uint64_t sent = 0;
    uint64_t delivered = 0;
    uint64_t deleted = 0;
    bool has_sender = false;
    MonoTime waits_since;
  };
  using Channels = std::map<uint32_t, Channel>;  // by destination
  // The batches of several sources share one proposal. Otherwise the proposals would grow with the
  // square of the number of slots.
  struct Shipment final {
    std::vector<std::string> batches;
    size_t bytes = 0;
    std::vector<uint64_t> received;  // by batch; empty after a failure
    fiber::Event done;
  };
  struct Destination final {
    std::deque<std::shared_ptr<Shipment>> shipments;
    fiber::WaitQueue filled;
  };

  void Lead(Fiber& fiber, uint32_t slot, Channels& channels);
  void Deliver(Fiber& fiber, uint32_t slot, uint32_t destination, Channel& channel);
  // Returns the number of the last letter that the destination has, or 0 after a failure.
  uint64_t Ship(Fiber& fiber, uint32_t destination, std::string batch);
  [[noreturn]] void ProposeShipments(Fiber& fiber, uint32_t destination);
  void Acknowledge(Fiber& fiber, uint32_t slot, Channels& channels);
  void TellAll(Fiber& fiber, bool pauses);
  void SetPause(Fiber& fiber, bool pauses, MonoTime deadline);

  ServiceGroups& groups_;
  std::map<uint32_t, Channels> led_;  // by source
  std::map<uint32_t, Destination> destinations_;
  MonoTime paused_until_;
  size_t in_flight_ = 0;
  fiber::WaitQueue changed_;  // one of the two above
  fiber::WaitQueue resume_wanted_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_RELAY_H_
