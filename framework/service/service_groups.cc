#include "framework/service/service_groups.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/safety/giving_way.h"
#include "framework/replica/group_build.h"
#include "framework/replica/held_entry.h"
#include "framework/replica/refusals.h"
#include "framework/service/service_format.h"
#include "framework/telemetry/request_monitor.h"

namespace lockstep::service {
namespace {

// So that the caller hears why no replica answers.
constexpr Duration kRefusalMargin = Milliseconds(20);
constexpr limits::Tunable<size_t> kBusySlotCalls{"service.busy_remote_calls", 8, 1, 2};

struct SlotCall final {
  uint32_t slot = 0;
  GroupCall call{};
};

std::string ProbeOfSlot(uint32_t slot) {
  return Encoded(
      SlotCall{slot, {.bytes = internal::EncodeRequest(kStartedQuery, ""), .staleness_ns = 0}});
}

placement::Router::Verdict JudgeSlotError(const GroupCall& call, const absl::Status& error) {
  using Verdict = placement::Router::Verdict;
  if (replica::IsGivingWay(error) || error == PausedError()) return Verdict::kAnswer;
  if (absl::IsNotFound(error)) return Verdict::kRetry;
  if (absl::IsResourceExhausted(error) && absl::StrContains(error.message(), replica::kDiskIsFull))
    return Verdict::kNoSpace;
  // As with a full disk, the call had no effect, and a majority of the replicas may still serve.
  if (replica::IsHeldError(error) || replica::IsRefusedStateError(error)) return Verdict::kNoSpace;
  if (absl::IsUnavailable(error)) {
    const bool may_repeat =
        call.verb != GroupCall::Verb::kPropose || call.key || !call.is_of_client;
    return may_repeat ? Verdict::kRetry : Verdict::kFailed;
  }
  const bool is_silent =
      absl::IsDeadlineExceeded(error) && call.verb != GroupCall::Verb::kAwaitApplied;
  return is_silent ? Verdict::kFailed : Verdict::kAnswer;
}

}  // namespace

class ServiceGroups::RoutedSlot final : public GroupLink {
 public:
  RoutedSlot(ServiceGroups& groups, uint32_t slot)
      : groups_(groups), slot_(slot), probe_(ProbeOfSlot(slot)) {}

  absl::StatusOr<std::string> Run(Fiber& fiber, GroupCall call, MonoTime deadline) override {
    const auto run_here = [&] { return groups_.RunHere(fiber, slot_, call, deadline); };
    const auto encode = [&] { return Encoded(SlotCall{slot_, call}); };
    const auto judge = [&](const absl::Status& error, bool) { return JudgeSlotError(call, error); };
    const bool may_idle = call.verb == GroupCall::Verb::kAwaitApplied;
    // No query counts as brief, because a handler may scan for long.
    return groups_.Route(fiber,
                         {.group = GroupOfSlot(slot_),
                          .is_command = call.verb == GroupCall::Verb::kPropose,
                          .probe = may_idle ? std::string_view() : std::string_view(probe_),
                          .retries_until = deadline - kRefusalMargin,
                          .run_here = run_here,
                          .encode = encode,
                          .judge = judge},
                         deadline);
  }

 private:
  ServiceGroups& groups_;
  const uint32_t slot_;
  const std::string probe_;
};

ServiceGroups::ServiceGroups(const ModuleHost& host, Handlers handlers, GroupQuota& quota)
    : Router(host.environment.node, host.group.client(), replica::kSlotCallMethod, kBusySlotCalls),
      environment_(host.environment),
      large_response_bytes_(host.large_response_bytes),
      handlers_(handlers),
      is_standby_(replica::IsOnStandby(host.group.client())),
      edge_handlers_(host.group.client(), /*is_pure=*/true) {
  locals_.emplace_back(host.group, quota, handlers);
  for (uint32_t slot = 1; slot <= slots(); ++slot) {
    const Group group = host.group.Of(GroupOfSlot(slot));
    locals_.emplace_back(group, slot_quotas_.emplace_back(group, environment_, handlers), handlers);
    routed_.push_back(std::make_unique<RoutedSlot>(*this, slot));
  }
}

ServiceGroups::~ServiceGroups() = default;

GroupLink& ServiceGroups::link(uint32_t slot) {
  if (slot == 0) return main();
  return *routed_.at(slot - 1);
}

bool ServiceGroups::IsHere(uint32_t slot) const {
  if (slot == 0) return true;
  if (map_.version == 0) return false;
  return places_.placements.at(GroupOfSlot(slot)).Names(environment_.node);
}

// A crash is recorded for a group of the shard on which it happens. Any will do, and with several
// shards the main group is on another one.
absl::StatusOr<uint32_t> ServiceGroups::SlotOfCall(Fiber& fiber, const CallParts& call) {
  if (slots() == 0) return 0;
  absl::StatusOr<uint32_t> slot;
  RETURN_IF_ERROR(
      edge_handlers_.Run(fiber, {"the key function of", call.method, call.message},
                         [&] { slot = handlers_.SlotOfCall(call.method, call.message); }));
  return slot;
}

absl::StatusOr<std::string_view> ServiceGroups::DecodeForClient(const Fiber& fiber,
                                                                std::string_view result) {
  absl::StatusOr<std::string_view> response = internal::DecodeResult(result);
  telemetry::RequestMonitor* const monitor = main().client().local().monitor;
  if (!response.ok() && monitor != nullptr)
    monitor->NoteHandlerError(fiber, response.status().code());
  return response;
}

absl::Status ServiceGroups::ReadMap(Fiber& fiber, bool is_linearizable, MonoTime deadline) {
  ASSIGN_OR_RETURN(std::string bytes, is_linearizable
                                          ? main().Query(fiber, kSlotMapQuery, "", deadline)
                                          : main().QueryStale(fiber, kSlotMapQuery, "", deadline));
  if (bytes == map_bytes_) return absl::OkStatus();
  std::optional<SlotMap> read = Codec<SlotMap>::Decode(bytes);
  if (!read) return absl::DataLossError(kMalformedOwnData);
  if (read->version <= map_.version) return absl::OkStatus();
  map_ = *std::move(read);
  map_bytes_ = std::move(bytes);
  if (is_standby_) {
    const std::vector<NodeId> self = {environment_.node};
    for (SlotPlace& place : map_.slots) place = {self, place.version, self, {}, self};
  }
  places_ = map_.ToMap();
  std::set<NodeId> leaders;
  for (const auto& [group, place] : places_.placements) {
    routes_[group] = place.Routes();
    leaders.insert(routes_[group].at(0));
  }
  NoteRoutes(std::move(leaders));
  map_changed_.WakeAll();
  return absl::OkStatus();
}

absl::StatusOr<std::string> ServiceGroups::RunHere(Fiber& fiber, uint32_t slot, GroupCall call,
                                                   MonoTime deadline) {
  if (IsHere(slot) && !opened_.contains(slot) && local(slot).client().Term(fiber, deadline).ok())
    opened_.insert(slot);
  if (!IsHere(slot) || !opened_.contains(slot)) return absl::NotFoundError("the slot is not here");
  return local(slot).Run(fiber, std::move(call), deadline);
}

absl::StatusOr<std::string> ServiceGroups::RunAt(Fiber& fiber, NodeId node, uint32_t slot,
                                                 const GroupCall& call, MonoTime deadline) {
  return any().node_calls().Call(fiber, node, replica::kSlotCallMethod,
                                 Encoded(SlotCall{slot, call}), deadline);
}

const std::vector<NodeId>* ServiceGroups::NodesOf(GroupId group) const {
  const auto found = routes_.find(group);
  return found == routes_.end() ? nullptr : &found->second;
}

absl::Status ServiceGroups::Unreachable(GroupId group, const absl::Status& /*last*/) const {
  return absl::UnavailableError(absl::StrCat("this member reaches no replica of slot ",
                                             SlotOfGroup(group),
                                             "; try another, or see `lockstep doctor`"));
}

void ServiceGroups::ServeOthers(Fiber& fiber) {
  const auto serve = [this](Fiber& own, const std::string& request,
                            MonoTime deadline) -> absl::StatusOr<std::string> {
    if (request.empty()) return "";
    std::optional<SlotCall> asked = Codec<SlotCall>::Decode(request);
    if (!asked || asked->slot == 0 || asked->slot > slots())
      return absl::InternalError("a member sent a malformed call for a slot");
    ASSIGN_OR_RETURN(std::string result,
                     RunHere(own, asked->slot, std::move(asked->call), deadline));
    if (result.size() <= replica::kNodeCallBytesMax) return result;
    return absl::ResourceExhaustedError("the answer is too large to forward; read it in pages");
  };
  ServeCalls(fiber, serve);
}

}  // namespace lockstep::service
