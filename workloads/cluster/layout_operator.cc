#include "workloads/cluster/layout_operator.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "kv/cluster/config.h"
#include "sim/cluster/exemptions.h"
#include "workloads/cluster/ranges_sim_client.h"

namespace lockstep::system {
namespace {

using LayoutView = admin::v1::ExplainResponse;

constexpr int kOperatorPartitionsMax = 6;
constexpr Duration kOperatorPause = Milliseconds(100);

std::string NameOf(uint64_t node) { return absl::StrCat(absl::Hex(node)); }

constexpr int kDeadSilenceMs = 2000;

// A move to a node that has died can only go back, and a draining node does not take it back. The
// planner reports that, and the operator has to end the drain.
bool WaitsForEndOfDrain(const LayoutView& view) {
  const auto usable = std::ranges::count_if(view.nodes(), [](const LayoutView::Node& node) {
    return !node.is_draining() && node.silent_ms() < kDeadSilenceMs;
  });
  const auto is_dead = [](const LayoutView::Node& node) {
    return node.silent_ms() >= kDeadSilenceMs;
  };
  return std::cmp_less(usable, view.replication_factor()) && !view.problems().empty() &&
         view.next_steps().empty() && std::ranges::any_of(view.nodes(), is_dead) &&
         std::ranges::any_of(view.nodes(), &LayoutView::Node::is_draining);
}

bool IsIdle(const LayoutView& view) {
  const auto is_silent = [](const LayoutView::Node& node) { return node.silent_ms() > 0; };
  const auto is_dying = [](const LayoutView::Node& node) {
    return node.silent_ms() > 0 && node.silent_ms() < kDeadSilenceMs;
  };
  if (view.is_at_rest())
    return view.replication_factor() == 0 || std::ranges::none_of(view.nodes(), is_dying);
  if (sim::Exempts(WaitsForEndOfDrain(view), {"exemption.move_waits_for_end_of_drain"}))
    return true;
  // A move to all members waits for all of them.
  const bool waits = view.replication_factor() == 0 &&
                     std::ranges::any_of(view.nodes(), is_silent) && view.next_steps().empty() &&
                     std::ranges::none_of(view.partitions(), [](const auto& one) {
                       return one.activity().starts_with("the keys");
                     });
  return sim::Exempts(waits, {"exemption.move_waits_for_silent_member"});
}

// Empty: nothing.
std::string FlawOf(const LayoutView& view, const LayoutView::Partition& partition) {
  std::map<uint64_t, std::string> usable;  // zones by node
  std::set<std::string> all_zones;
  for (const LayoutView::Node& node : view.nodes()) {
    if (node.is_draining() || node.silent_ms() > 0) continue;
    all_zones.insert(usable[node.id()] = node.zone().empty() ? NameOf(node.id()) : node.zone());
  }
  const uint64_t factor = view.replication_factor();
  if (factor == 0) return "";
  if (usable.size() < factor)
    return view.problems().empty() ? "lacks nodes, and the planner does not say so" : "";
  if (std::cmp_not_equal(partition.replicas_size(), factor))
    return absl::StrCat("has ", partition.replicas_size(), " of ", factor, " replicas");
  std::set<std::string> zones;
  for (const uint64_t node : partition.replicas()) {
    if (!usable.contains(node)) return "stays on a dead, draining or removed node";
    zones.insert(usable.at(node));
  }
  return zones.size() < std::min<size_t>(factor, all_zones.size()) ? "is not spread over the zones"
                                                                   : "";
}

}  // namespace

int64_t LayoutOperator::Between(int64_t least, int64_t most) {
  return least + static_cast<int64_t>(random_.Below(static_cast<uint64_t>(most - least + 1)));
}

edge::GrpcResult LayoutOperator::Call(Fiber& fiber, const std::string& method,
                                      const std::string& request) {
  edge::GrpcResult result =
      nodes_.call(fiber, node_ % nodes_.count, "/lockstep.admin.v1.Admin/" + method, request,
                  fiber.now() + Seconds(1));
  if (!result.ok()) ++node_;
  return result;
}

bool LayoutOperator::Set(Fiber& fiber, const std::string& name, int64_t value) {
  admin::v1::SetConfigRequest request;
  request.set_name(name);
  request.set_value(absl::StrCat(value));
  return Call(fiber, "SetConfig", request.SerializeAsString()).ok();
}

std::optional<LayoutView> LayoutOperator::Explain(Fiber& fiber) {
  const edge::GrpcResult result = Call(fiber, "Explain", "");
  LayoutView view;
  if (result.ok() && view.ParseFromString(result.response) && !view.nodes().empty()) return view;
  return std::nullopt;
}

void LayoutOperator::Act(Fiber& fiber, const LayoutView& view) {
  const auto any = [&](const auto& items) {
    return items[static_cast<int>(Between(0, items.size() - 1))];
  };
  const LayoutView::Partition partition = any(view.partitions());
  const auto used = std::ranges::count(view.partitions(), false, &LayoutView::Partition::is_spare);
  // Without a replication factor, moves and drains are refused.
  const int64_t dice =
      Between(0, least_factor_ > 0 ? 19 : 9) + (least_factor_ == 0 && Between(0, 9) == 0 ? 9 : 0);
  if (dice < 5 && used < kOperatorPartitionsMax) {
    constexpr std::array kSuffixes = {"", "a", "l", "r", "3", "6"};
    admin::v1::SplitRequest request;
    const char* const suffix = kSuffixes.at(random_.Below(kSuffixes.size()));
    request.add_keys(absl::StrCat(random_.Below(kKeyDigits + 1), suffix));
    Call(fiber, "Split", request.SerializeAsString());
  } else if (dice < 10) {
    admin::v1::MergeRequest request;
    request.set_key(partition.begin());
    Call(fiber, "Merge", request.SerializeAsString());
  } else if (dice < 16) {
    admin::v1::MoveRequest request;
    request.set_partition(partition.id());
    request.set_from(NameOf(any(partition.replicas())));
    uint64_t to = any(view.nodes()).id();
    for (int i = 0; i < 8 && std::ranges::count(partition.replicas(), to) > 0; ++i)
      to = any(view.nodes()).id();
    request.set_to(NameOf(to));
    if (Call(fiber, "Move", request.SerializeAsString()).ok()) ++moves_;
  } else if (dice < 19) {
    const auto draining = std::ranges::find(view.nodes(), true, &LayoutView::Node::is_draining);
    const LayoutView::Node node =
        draining != view.nodes().end() && dice == 16 ? *draining : any(view.nodes());
    admin::v1::SetNodeRequest request;
    request.set_node(NameOf(node.id()));
    request.set_drain(!node.is_draining());
    if (dice == 18) request.set_zone(absl::StrCat("zone-", Between(1, 2)));
    Call(fiber, "SetNode", request.SerializeAsString());
  } else {
    Set(fiber, kReplicationFactor.name, Between(0, 3) == 0 ? 0 : Between(least_factor_, 4));
  }
}

void LayoutOperator::Run(Fiber& fiber) {
  const std::pair<const char*, int64_t> settings[] = {
      {kReplicationFactor.name, least_factor_},
      {kCooldownSeconds.name, 1},
      {kDeadAfterSeconds.name, Between(1, 4)},
      {kSplitBytes.name, int64_t{4000} << Between(0, 3)},
      {kSplitRequests.name, Between(0, 2) == 0 ? Between(20, 60) : 0}};
  for (const auto& [name, value] : settings) {
    for (int i = 0; i < 20 && plan_.go_on() && !Set(fiber, name, value); ++i)
      fiber.SleepFor(kOperatorPause);
  }
  const int64_t longest_ms = int64_t{200} << Between(0, 3);
  for (uint64_t act = 0; plan_.go_on(); ++act) {
    const uint64_t step = sim::KeyOf(kLayoutSteps, plan_.seed, act);
    random_ = base::SequentialRandom(step);
    const Duration pause = Milliseconds(Between(1, longest_ms));
    if (plan_.turns->TakesStep(step, kLayoutSteps)) {
      if (const std::optional<LayoutView> view = Explain(fiber)) Act(fiber, *view);
    }
    fiber.SleepFor(pause);
  }
}

std::optional<checkers::Violation> LayoutOperator::AwaitRest(Fiber& fiber) {
  const auto insist = [&](const NumberSetting& setting, int64_t value) {
    while (!Set(fiber, setting.name, value)) fiber.SleepFor(kOperatorPause);
  };
  insist(kDeadAfterSeconds, 1);
  if (!AwaitIdle(fiber)) return std::nullopt;
  // The last sweeps, and the drills that follow, would give the planner new work.
  insist(kRebalance, 0);
  for (const NumberSetting& one : {kSplitBytes, kSplitRequests, kCooldownSeconds})
    insist(one, one.most);
  const std::optional<LayoutView> view = AwaitIdle(fiber);
  if (!view) return std::nullopt;
  // A removed member keeps its replicas while only a drained node could take them.
  for (const LayoutView::Node& node : view->nodes()) {
    if (!node.is_draining()) continue;
    admin::v1::SetNodeRequest request;
    request.set_node(NameOf(node.id()));
    request.set_drain(false);
    for (;; fiber.SleepFor(kOperatorPause)) {
      const edge::GrpcResult result = Call(fiber, "SetNode", request.SerializeAsString());
      if (result.ok() || result.code == edge::GrpcCode::kNotFound) break;
    }
    AwaitIdle(fiber);
  }
  insist(kDeadAfterSeconds, kDeadAfterSeconds.most);
  for (const LayoutView::Partition& partition : view->partitions()) {
    const std::string flaw = FlawOf(*view, partition);
    if (flaw.empty()) continue;
    return checkers::Violation{"layout", "the planner rests, but a partition " + flaw,
                               absl::StrCat("group ", partition.id())};
  }
  return std::nullopt;
}

std::optional<LayoutView> LayoutOperator::AwaitIdle(Fiber& fiber) {
  for (int refusals = 0; refusals < 10; fiber.SleepFor(2 * kOperatorPause)) {
    const edge::GrpcResult result = Call(fiber, "Explain", "");
    if (result.code == edge::GrpcCode::kFailedPrecondition) ++refusals;
    LayoutView view;
    if (result.ok() && view.ParseFromString(result.response) && IsIdle(view)) return view;
  }
  return std::nullopt;
}

}  // namespace lockstep::system
