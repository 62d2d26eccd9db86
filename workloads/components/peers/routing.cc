// The router of placed groups, against replicas that serve, fail or lack space, and the planner's
// choice between two replicas that claim to lead.
#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "framework/placement/router.h"
#include "framework/placement/survey.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

// What the routers of all nodes share. The arrays are by node id.
struct RoutedReplicas final {
  absl::StatusOr<std::string> Serve(NodeId node) {
    ++calls[node.value()];
    if (codes[node.value()] != absl::StatusCode::kOk)
      return absl::Status(codes[node.value()], "no");
    return Text(node.value());
  }

  std::vector<NodeId> nodes;
  std::array<absl::StatusCode, 4> codes{};
  std::array<int, 4> calls{};
  bool refuses_pings = false;  // as a typed service of 0.5.0 does
  std::function<absl::StatusOr<std::string>(Fiber&, bool is_command, size_t bytes)>
      call;  // from node 1
};

class StagedRouter final : public placement::Router {
 public:
  StagedRouter(NodeId node, const replica::GroupClient& client, RoutedReplicas& replicas)
      : Router(node, client, replica::kSlotCallMethod, {"trial.busy_calls", 0, 0, 0}),
        replicas_(replicas) {}

  [[noreturn]] void Run(Fiber& fiber) {
    NoteRoutes({NodeId(2)});
    if (self() == NodeId(1)) replicas_.call = std::bind_front(&StagedRouter::Call, this);
    ServeCalls(fiber,
               [this](Fiber&, const std::string& request, MonoTime) -> absl::StatusOr<std::string> {
                 if (!request.empty()) return replicas_.Serve(self());
                 if (replicas_.refuses_pings) return absl::InternalError("malformed");
                 return "";
               });
  }

 private:
  absl::StatusOr<std::string> Call(Fiber& fiber, bool is_command, size_t bytes) {
    const auto run_here = [this] { return replicas_.Serve(self()); };
    const auto encode = [bytes] { return std::string(bytes, 'x'); };
    const auto judge = [](const absl::Status& status, bool) {
      if (absl::IsUnavailable(status)) return Verdict::kRetry;
      return absl::IsResourceExhausted(status) ? Verdict::kNoSpace : Verdict::kAnswer;
    };
    const MonoTime deadline = fiber.now() + Milliseconds(400);
    return Route(fiber,
                 {GroupId(1), is_command, false, false, "probe", deadline, run_here, encode, judge},
                 deadline + Seconds(1));
  }

  const std::vector<NodeId>* NodesOf(GroupId) const override {
    return replicas_.nodes.empty() ? nullptr : &replicas_.nodes;
  }
  absl::Status Unreachable(GroupId, const absl::Status& last) const override { return last; }

  RoutedReplicas& replicas_;
};

class RoutingTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(20, {&RoutingTrial::HearTwoLeaders});
    replica::NodeOptions options = QuietOptions();
    options.upkeep = [&replicas = replicas_](Fiber& fiber, replica::GroupClient& client,
                                             runtime::Environment& node) {
      StagedRouter(node.node, client, replicas).Run(fiber);
    };
    for (size_t member = 0; member < fleet_.size(); ++member) fleet_.Start(member, options);
    fleet_.AwaitLeader(fiber_);
    Sleep(Seconds(1));
    Steps(1, {&RoutingTrial::AvoidStalledReplica});
    Steps(40, {&RoutingTrial::RouteOnce});
    fleet_.PowerOff(fiber_);
  }

 private:
  using enum absl::StatusCode;

  absl::StatusOr<std::string> Call(bool is_command, size_t bytes = 1) {
    absl::StatusOr<std::string> reply;
    replicas_.calls = {};
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient&) {
      reply = replicas_.call(own, is_command, bytes);
    });
    return reply;
  }

  // The preferred replica answers pings, but cannot serve for a while.
  void AvoidStalledReplica() {
    replicas_.nodes = {NodeId(2), NodeId(3)};
    replicas_.refuses_pings = OneIn(2);
    if (OneIn(3))
      HasCode("a huge request", Call(false, replica::kNodeCallBytesMax + 1).status(),
              kInvalidArgument);
    replicas_.codes[2] = kUnavailable;
    Equal("who serves in its place", Ok("a call", Call(false)), 3);
    Sleep(Seconds(OneIn(2) ? 2 : 32));
    Ok("a call", Call(false));
    Equal("the calls to a stalled replica", replicas_.calls[2], 0);
    replicas_.codes[2] = kOk;
    Sleep(Seconds(32));
    Equal("who serves after a probe", Ok("a call", Call(false)), 2);
  }

  void RouteOnce() {
    std::vector<NodeId>& nodes = replicas_.nodes;
    nodes.clear();
    std::map<absl::StatusCode, size_t> count;
    for (uint64_t id = 1; id <= 3; ++id) {
      replicas_.codes[id] = Pick({kOk, kOk, kUnavailable, kResourceExhausted});
      if (OneIn(4)) continue;
      nodes.insert(nodes.begin() + static_cast<ptrdiff_t>(Below(nodes.size() + 1)), NodeId(id));
      ++count[replicas_.codes[id]];
    }
    // Without a list, only this node is asked.
    if (nodes.empty()) ++count[replicas_.codes[1]];
    const auto reply = Call(OneIn(2));
    Given(Text(nodes.size(), " nodes with ", replicas_.codes[1], replicas_.codes[2],
               replicas_.codes[3]));
    if (count[kOk] == 0) Expect("a call without a sound replica fails", !reply.ok());
    if (count[kOk] > 0 && 2 * count[kResourceExhausted] < std::max<size_t>(nodes.size(), 1))
      Ok("a call with a sound replica and a majority that has space", reply);
    for (uint64_t id = 1; id <= 3; ++id) {
      const bool has_replica = nodes.empty() ? id == 1 : std::ranges::count(nodes, NodeId(id)) > 0;
      const int calls_max = !has_replica ? 0 : replicas_.codes[id] == kOk ? 1 : 1000;
      Expect("only replicas are called, and a sound one once", replicas_.calls[id] <= calls_max);
    }
  }

  void HearTwoLeaders() {
    const std::array<uint64_t, 2> versions = {Below(2), Below(2)};
    const bool leads = !OneIn(3);
    placement::Survey::Replies replies;
    for (const uint64_t id : {1, 2}) {
      replies[NodeId(id)].emplace().replicas = {
          {.group = GroupId(1), .leads = leads, .version = versions[id - 1], .is_current = true}};
    }
    placement::Survey survey;
    survey.EndPoll(replies, Seconds(1), now());
    const NodeId leader = survey.Of(GroupId(1)).leader;
    Expect("the leader with the newest place counts",
           leads ? versions.at(leader.value() - 1) == std::ranges::max(versions)
                 : leader == NodeId(0));

    // Node 2 has left the list, and node 3 was never asked.
    placement::Map map;
    map.placements[GroupId(1)].placement.voters = {NodeId(1), NodeId(3)};
    const auto members = replica::InitialList(
        {{NodeId(1), "n1", {"n1:1"}, {}, false, {}}, {NodeId(3), "n3", {"n3:1"}, {}, false, {}}});
    const planner::Cluster view = survey.View(map, {GroupId(1)}, members, now());
    Equal("the planner's nodes", view.nodes.size(), 1);
    Equal("whether a group is measured", view.partitions.at(0).is_measured,
          leads || std::ranges::min(versions) == 0);
  }

  RoutedReplicas& replicas_ = setup_.stage.scenario().Make<RoutedReplicas>();
  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 3);
};

}  // namespace

void TryRouting(const Setup& setup) { RoutingTrial(setup).Run(); }

}  // namespace lockstep::components
