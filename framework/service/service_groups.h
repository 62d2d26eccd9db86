// ServiceGroups: the main group and the slots of a typed service, as one node reaches them.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GROUPS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GROUPS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/calls/call_format.h"
#include "framework/placement/router.h"
#include "framework/service/edge_handlers.h"
#include "framework/service/local_group.h"
#include "framework/service/slots/slot_map.h"
#include "lockstep/module.h"

namespace lockstep::service {

// For the fibers of shard 0. The main group is slot 0. Methods with a Fiber suspend.
class ServiceGroups final : private placement::Router {
 public:
  // Borrows the quota, which is that of the main group.
  ServiceGroups(const ModuleHost& host, Handlers handlers, GroupQuota& quota);
  ServiceGroups(const ServiceGroups&) = delete;
  ServiceGroups& operator=(const ServiceGroups&) = delete;
  ~ServiceGroups() override;

  uint32_t slots() const { return handlers_.slots().count; }
  // A standby has a copy of every slot, whatever the map says.
  bool is_standby() const { return is_standby_; }
  Handlers handlers() const { return handlers_; }
  runtime::Environment& environment() { return environment_; }
  size_t large_response_bytes() const { return large_response_bytes_; }

  // Goes to another node unless this one serves the slot.
  GroupLink& link(uint32_t slot);
  // Fails with UNAVAILABLE if this node has no replica.
  LocalGroup& local(uint32_t slot) { return locals_.at(slot); }
  LocalGroup& main() { return locals_.front(); }
  // Whether this node is meant to have a replica, by map().
  bool IsHere(uint32_t slot) const;

  // As Handlers::SlotOfCall. INTERNAL: the key function has crashed this member for that request.
  // Does not suspend.
  absl::StatusOr<uint32_t> SlotOfCall(Fiber& fiber, const CallParts& call);

  // As DecodeResult, for the answer to the fiber's client. It tells the monitor that an error is
  // the handler's own.
  absl::StatusOr<std::string_view> DecodeForClient(const Fiber& fiber, std::string_view result);

  // The newest that was read. It may be replaced while a fiber is suspended.
  const SlotMap& map() const { return map_; }
  const placement::Map& places() const { return places_; }
  fiber::WaitQueue& map_changed() { return map_changed_; }
  // With `is_linearizable`, map() is then no older than the call.
  absl::Status ReadMap(Fiber& fiber, bool is_linearizable, MonoTime deadline);

  // At that node's replica, even if it does not serve yet.
  absl::StatusOr<std::string> RunAt(Fiber& fiber, NodeId node, uint32_t slot, const GroupCall& call,
                                    MonoTime deadline);
  // Runs the calls of other nodes until it is unwound.
  void ServeOthers(Fiber& fiber);

 private:
  class RoutedSlot;

  const std::vector<NodeId>* NodesOf(GroupId group) const override;
  absl::Status Unreachable(GroupId group, const absl::Status& last) const override;
  // NOT_FOUND: this node has no replica, and nothing was done.
  absl::StatusOr<std::string> RunHere(Fiber& fiber, uint32_t slot, GroupCall call,
                                      MonoTime deadline);

  runtime::Environment& environment_;
  const size_t large_response_bytes_;
  const Handlers handlers_;
  const bool is_standby_;
  std::deque<GroupQuota> slot_quotas_;
  std::deque<LocalGroup> locals_;
  std::vector<std::unique_ptr<RoutedSlot>> routed_;
  std::set<uint32_t> opened_;  // a replica stays open, also when it is dormant
  EdgeHandlers edge_handlers_;
  SlotMap map_;
  std::string map_bytes_;
  placement::Map places_;
  std::map<GroupId, std::vector<NodeId>> routes_;
  fiber::WaitQueue map_changed_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GROUPS_H_
