// The planner on growing clusters: time per call, rounds until rest, and bytes moved against the
// least that evens the nodes out.
#include <algorithm>
#include <cstdio>
#include <numeric>

#include "bench/cpu_time.h"
#include "bench/planner_model.h"

namespace lockstep::bench {
namespace {

double MillisecondsPerPlan(const PlannerModel& model) {
  constexpr int kCalls = 5;
  const double start = CpuSeconds();
  for (int call = 0; call < kCalls; ++call) MakePlan(model.cluster, model.policy);
  return (CpuSeconds() - start) * 1000 / kCalls;
}

void MeasureGrowth(size_t from, size_t to, size_t partitions) {
  constexpr size_t kRoundsMax = 2000;
  PlannerModel model(1, from, partitions, to % 3 == 0 || to >= 100 ? 3 : 0);
  CHECK(model.Settle(kRoundsMax) < kRoundsMax);
  model.AddNodes(to - from);
  model.moved_bytes = 0;
  const auto least = static_cast<double>(model.BytesToEvenOut());
  const double busy = MillisecondsPerPlan(model);
  const size_t rounds = model.Settle(kRoundsMax);
  CHECK(rounds < kRoundsMax);
  const std::vector<uint64_t> bytes = model.BytesByNode();
  const double mean = std::accumulate(bytes.begin(), bytes.end(), 0.0) / static_cast<double>(to);
  std::printf("| %zu to %zu | %zu | %.2f | %.2f | %zu | %.2f | %.2f to %.2f | %zu |\n", from, to,
              partitions, busy, MillisecondsPerPlan(model), rounds,
              static_cast<double>(model.moved_bytes) / least,
              static_cast<double>(std::ranges::min(bytes)) / mean,
              static_cast<double>(std::ranges::max(bytes)) / mean, model.CountReplicaSets());
}

}  // namespace
}  // namespace lockstep::bench

int main() {
  using lockstep::bench::MeasureGrowth;
  std::puts(
      "| Nodes | Partitions | ms/call, busy | at rest | Rounds | Moved/least | Bytes/mean | Sets "
      "|");
  std::puts("|---|---:|---:|---:|---:|---:|---:|---:|");
  MeasureGrowth(3, 4, 100);
  MeasureGrowth(3, 6, 100);
  MeasureGrowth(6, 12, 200);
  MeasureGrowth(100, 110, 10'000);
  MeasureGrowth(900, 1000, 100'000);
}
