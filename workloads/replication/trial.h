// Trial: the steps, random choices and verdict of one component's run against its model.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_TRIAL_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_TRIAL_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "sim/sim_node.h"

namespace lockstep::replication {

class Trial final {
 public:
  Trial(uint64_t seed, sim::Draws& steps) : seed_(seed), steps_(steps), random_(seed) {}

  // False after step `last` or a failure. A tape may leave steps out, so each step has its own
  // random numbers.
  bool NextStep(uint64_t last);
  uint64_t Number() { return random_.Next(); }
  uint64_t Below(uint64_t bound) { return random_.Below(bound); }
  bool OneIn(uint64_t count) { return Below(count) == 0; }
  template <typename Items>
  auto& OneOf(Items& items) {
    return *std::next(std::begin(items), static_cast<ptrdiff_t>(Below(std::size(items))));
  }

  // These keep the first failure, and return whether this check has passed.
  template <typename... Words>
  bool Expect(bool holds, const Words&... verdict) {
    ++checks_;
    if (!holds && verdict_.empty()) verdict_ = absl::StrCat(verdict...);
    return holds;
  }
  bool ExpectCode(const absl::Status& status, absl::StatusCode code, const char* what);
  bool ExpectOk(const absl::Status& status, const char* what) {
    return ExpectCode(status, absl::StatusCode::kOk, what);
  }
  void AddToHash(uint64_t value) { hash_ = sim::KeyOf(hash_, value); }

  uint64_t step() const { return step_; }
  uint64_t checks() const { return checks_; }
  uint64_t hash() const { return hash_; }
  bool has_failed() const { return !verdict_.empty(); }
  const std::string& verdict() const { return verdict_; }
  marks::Counts& marks() { return marks_; }

 private:
  const uint64_t seed_;
  sim::Draws& steps_;
  base::SequentialRandom random_;
  uint64_t step_ = 0;
  uint64_t checks_ = 0;
  uint64_t hash_ = 0;
  std::string verdict_;
  marks::Counts marks_;
};

// One simulated machine. Only the trial injects faults. Its events and marks go to the trial.
class Host final {
 public:
  explicit Host(Trial& trial, uint32_t shards = 1);
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;
  ~Host();

  // Runs a process on all shards, and kills it when shard 0 returns.
  void RunProcess(const sim::NodeMain& main);
  sim::World& world() { return world_; }
  sim::SimNetwork& network() { return network_; }
  sim::SimNode& node() { return node_; }

 private:
  Trial& trial_;
  sim::World world_;
  sim::SimNetwork network_;
  sim::SimNode node_;
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_TRIAL_H_
