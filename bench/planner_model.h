// A cluster that carries out the planner's steps after random delays, and CHECKs that each is safe.
#ifndef LOCKSTEP_BENCH_PLANNER_MODEL_H_
#define LOCKSTEP_BENCH_PLANNER_MODEL_H_

#include <cstdint>
#include <map>
#include <vector>

#include "framework/base/random.h"
#include "framework/planner/planner.h"

namespace lockstep::bench {

class PlannerModel final {
 public:
  // Partitions of 64 to 256 MiB, on three consecutive nodes each. Nodes have the ids 1, 2, ... and
  // take turns among the zones, if there are any.
  PlannerModel(uint64_t seed, size_t nodes, size_t partitions, size_t zones = 0);

  void AddNodes(size_t count);
  // Plans on loads with 10 % of noise, starts the steps, and lets a second pass.
  void Round();
  // Runs until nothing has happened for longer than the cooldown. Returns the rounds before that.
  size_t Settle(size_t rounds_max);

  std::vector<uint64_t> BytesByNode() const;
  // What must be copied to bring every node up to the mean.
  uint64_t BytesToEvenOut() const;
  size_t CountReplicaSets() const;

  planner::Cluster cluster;
  planner::Policy policy{.replication_factor = 3,
                         .split_bytes = uint64_t{256} << 20,
                         .split_load = 2000,
                         .dead_after = Seconds(5),
                         .cooldown = Seconds(5)};
  uint64_t moved_bytes = 0;

 private:
  struct Running final {
    planner::Step step;
    uint64_t rounds_left = 0;
    std::vector<NodeId> holders;  // the replicas before the step
  };

  planner::Plan PlanWithNoise();
  void Index();
  planner::Partition& Find(GroupId group) {
    return cluster.partitions.at(index_.at(group.value()));
  }
  bool HasQuorum(const std::vector<NodeId>& replicas) const;
  void Start(const planner::Step& step, std::map<NodeId, size_t>& incoming);
  bool Advance(Running& running);
  void Resize(const planner::Step& step);

  base::SequentialRandom random_;
  size_t zones_;
  uint64_t groups_ = 0;
  std::vector<size_t> index_;  // of cluster.partitions, by group
  std::map<GroupId, Running> running_;
};

}  // namespace lockstep::bench

#endif  // LOCKSTEP_BENCH_PLANNER_MODEL_H_
