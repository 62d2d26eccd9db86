// A generated cluster that carries out the planner's steps while nodes come, fill up and go.
#include <algorithm>

#include "workloads/cluster/conformance/models/models.h"
#include "workloads/cluster/conformance/models/plan_judge.h"

namespace lockstep::mixed {
namespace {

class PlannerEpisode final {
 public:
  explicit PlannerEpisode(Script& script) : script_(script) {
    policy_ = {.replication_factor = script.OneOf<size_t>({0, 1, 2, 3, 3, 3, 5}),
               .split_bytes = script.Chance(80) ? 16 * unit_ : 0,
               .split_load = script.OneOf<uint64_t>({0, 1600, 1600}),
               .partitions_max = script.OneOf<size_t>({0, 0, 6, 20}),
               .dead_after = Seconds(script.OneOf({0, 3, 3, 1000})),
               .cooldown = Seconds(script.Between(0, 3)),
               .rebalances = script.Chance(80),
               .gathers_leaders = script.Chance(50),
               .has_oracle = script.Chance(50),
               .reports_lost_quorums = script.Chance(80)};
    for (int64_t left = script.Between(1, 8); left > 0; --left) AddNode();
    for (int64_t left = script.OneOf({1, 3, 8, 8, 26}); left > 0; --left) {
      std::set<NodeId> replicas;
      for (size_t i = 0; i <= policy_.replication_factor; ++i)
        replicas.insert(PickFrom(script, cluster_.nodes).id);
      cluster_.partitions.push_back({GroupId(++ids_), {replicas.begin(), replicas.end()}});
      DrawUsage(cluster_.partitions.back());
    }
  }

  void AddNode() {
    cluster_.nodes.push_back(
        {.id = NodeId(++ids_),
         .name = script_.Chance(80) ? absl::StrCat("n", ids_) : "",
         .zone = zones_ == 0 ? "" : std::string(script_.Below(zones_ + 1), 'z'),
         .free_bytes = kRoomyDisk});
  }

  void TroubleNode() {
    const auto node = cluster_.nodes.begin() + script_.Between(0, std::ssize(cluster_.nodes) - 1);
    switch (script_.Below(6)) {
      case 0:
        node->is_draining = true;
        break;
      case 1:
        node->silent_for = Seconds(1);
        break;
      case 2:
        node->free_bytes = 0;
        break;
      case 3:
        node->free_bytes = DrawBytes();
        break;
      case 4:
        if (cluster_.nodes.size() > 1) cluster_.nodes.erase(node);
        break;
      default:
        if (policy_.replication_factor > 0) policy_.replication_factor = 1 + script_.Below(5);
    }
  }

  void Heal() {
    for (planner::Node& node : cluster_.nodes)
      node = {node.id, node.name, node.zone, false, Duration(0), kRoomyDisk};
  }

  void ChangeUsage() { DrawUsage(PickFrom(script_, cluster_.partitions)); }

  void Round() {
    Tick(/*finished_percent=*/40);
    Plan();
  }

  void Settle() {
    constexpr int kRoundsMax = 300;
    for (planner::Partition& partition : cluster_.partitions) partition.is_measured = true;
    planner::Plan plan;
    for (int round = 0, quiet = 0; Seconds(quiet) <= policy_.cooldown; ++round) {
      script_.Require(round < kRoundsMax, "with steady sizes and loads, the steps run out");
      Tick(/*finished_percent=*/100);
      plan = Plan();
      quiet = plan.steps.empty() ? quiet + 1 : 0;
    }
    PlanJudge(script_, cluster_, policy_, plan).CheckRest();
  }

 private:
  using Kind = planner::Step::Kind;

  // Often exactly at a threshold, or just above it.
  uint64_t DrawBytes() {
    const uint64_t bytes = unit_ * script_.OneOf<uint64_t>({0, 0, 1, 2, 2, 3, 4, 8, 8, 11, 16, 32});
    return bytes + (script_.Chance(20) ? 1 : 0);
  }

  void DrawUsage(planner::Partition& partition) {
    partition.bytes = DrawBytes();
    partition.load =
        has_load_ ? script_.OneOf<uint64_t>({0, 0, 30, 199, 200, 800, 1600, 1601, 7000}) : 0;
    partition.peak_load = script_.OneOf<uint64_t>({0, 0, 200, 400});
    partition.is_measured = script_.Chance(92);
    partition.has_hot_key = script_.Chance(15);
    partition.has_one_key = script_.Chance(15);
    partition.is_pinned = script_.Chance(15);
  }

  std::vector<planner::Partition>::iterator Find(GroupId group) {
    return std::ranges::find(cluster_.partitions, group, &planner::Partition::group);
  }

  void Tick(size_t finished_percent) {
    for (planner::Node& node : cluster_.nodes) {
      if (node.silent_for > Duration(0)) node.silent_for += Seconds(1);
    }
    for (planner::Partition& partition : cluster_.partitions) {
      partition.resized_ago += Seconds(1);
      partition.moved_ago = partition.is_moving ? Duration(0) : partition.moved_ago + Seconds(1);
      if (!script_.Chance(finished_percent)) continue;
      partition.is_moving = false;
      partition.joining.clear();
    }
    for (; !resizes_.empty() && script_.Chance(finished_percent); resizes_.pop_back())
      Resize(resizes_.back());
    if (policy_.replication_factor > 0) return;
    for (planner::Partition& partition : cluster_.partitions) {
      partition.replicas.clear();
      for (const planner::Node& node : cluster_.nodes) partition.replicas.push_back(node.id);
    }
  }

  void Resize(const planner::Step& step) {
    const auto source = Find(step.group);
    const auto kept = step.kind == Kind::kMerge ? Find(step.into) : source;
    kept->is_resizing = false;
    kept->resized_ago = Duration(0);
    if (step.kind == Kind::kMerge) {
      kept->bytes += source->bytes;
      kept->load += source->load;
      cluster_.partitions.erase(source);
      return;
    }
    source->bytes /= 2;
    source->load /= 2;
    cluster_.partitions.insert(source + 1, {.group = GroupId(++ids_),
                                            .replicas = step.replicas,
                                            .leader = step.leader,
                                            .is_measured = true,
                                            .bytes = source->bytes,
                                            .load = source->load});
  }

  planner::Plan Plan() {
    planner::Plan plan = planner::MakePlan(cluster_, policy_);
    PlanJudge(script_, cluster_, policy_, plan).CheckSteps();
    for (const planner::Step& step : plan.steps) Start(step, *Find(step.group));
    return plan;
  }

  void Start(const planner::Step& step, planner::Partition& partition) {
    if (step.kind != Kind::kMove && step.kind != Kind::kLead) {
      partition.is_resizing = true;
      if (step.kind == Kind::kMerge) Find(step.into)->is_resizing = true;
      return resizes_.push_back(step);
    }
    partition.leader = step.leader;
    if (step.kind == Kind::kLead) return;
    for (const NodeId node : std::exchange(partition.joining, step.replicas))
      std::erase(partition.replicas, node);
    for (const NodeId node : std::exchange(partition.replicas, step.replicas))
      std::erase(partition.joining, node);
    partition.is_moving = true;
  }

  Script& script_;
  const uint64_t unit_ = script_.OneOf<uint64_t>({1000, uint64_t{1} << 24});
  const size_t zones_ = script_.OneOf<size_t>({0, 0, 2, 3});
  const bool has_load_ = script_.Chance(60);
  uint64_t ids_ = 0;
  planner::Policy policy_;
  planner::Cluster cluster_;
  std::vector<planner::Step> resizes_;
};

}  // namespace

void RunPlannerEpisode(Script& script) {
  using Self = PlannerEpisode;
  Self episode(script);
  RunSteps(script, episode, 40,
           {{"round", 12, &Self::Round},
            {"trouble", 8, &Self::TroubleNode},
            {"usage", 4, &Self::ChangeUsage},
            {"new node", 2, &Self::AddNode},
            {"heal", 2, &Self::Heal},
            {"settle", 3, &Self::Settle}});
}

}  // namespace lockstep::mixed
