#include "framework/diagnostics/slow_service.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"

namespace lockstep::diagnostics {
namespace {

constexpr size_t kSlowSlices = 3;
// Fewer are an operator's commands rather than a service.
constexpr uint64_t kSlowRequestsMin = 10;

struct StageAdvice final {
  std::string_view stage;
  const char* cause;
  const char* way_out;
};

// The last row stands for every other name.
constexpr StageAdvice kStageAdvice[] = {
    {"queue", "they wait for a leader, or for their client's share of the log",
     "Slow down the heaviest writers, or give the leader a faster disk."},
    {"forward", "the round trip to the leader",
     "Check the leader's load, and the network between it and this member."},
    {"fsync", "this member's disk",
     "On its host, find what else uses the disk. --wal-dir gives the log a disk of its own."},
    {"quorum", "the round trip to the other members, with their disks",
     "Check the other members' disks, and the network to them."},
    {"apply", "the state machine applies commands",
     "Find replica.slow_apply in its log, and make those commands smaller."},
    {"read_index", "the leader confirms reads with the other members",
     "Check the leader's load, and the network between the members."},
    {"catch_up", "this member lags behind the leader",
     "On its host, find what else uses the disk or the CPU."},
    {"query", "the state machine reads",
     "Read smaller ranges, or raise --memory-limit for a larger cache."},
    {"timestamp", "they wait for the timestamp oracle",
     "Check the leader of the system group, and the network to it."},
    {"shard", "they wait for a group of another shard", "Check that every group has a quorum."},
    {"other", "the handler's own work, and waits for the thread or for memory",
     "Check its CPU use. If requests or responses are large, raise --memory-limit."}};

const StageAdvice& AdviceFor(std::string_view stage) {
  return *std::ranges::find(std::begin(kStageAdvice), std::end(kStageAdvice) - 1, stage,
                            &StageAdvice::stage);
}

// The shortest time in a bucket of Latencies. REQUIRES: it is not the first.
Duration BucketBegin(size_t bucket) { return Microseconds(int64_t{8} << bucket); }

// The method and the stage whose slow requests have taken the most time.
std::pair<std::string, std::string> FindCulprit(const telemetry::LoadLog& log, MonoTime since) {
  using Culprit = std::pair<std::string, std::string>;
  std::map<Culprit, uint64_t> micros = {{{"unknown", "other"}, 0}};
  for (const telemetry::SlowRequest& one : log.slow()) {
    if (one.end >= since) micros[{one.method, one.stage}] += one.micros;
  }
  return std::ranges::max_element(micros, {}, [](const auto& one) { return one.second; })->first;
}

}  // namespace

std::optional<Condition> FindSlowService(const telemetry::LoadLog& log, Duration slow_request) {
  if (log.points().size() <= kSlowSlices) return std::nullopt;
  size_t bucket = 1;
  while (bucket + 1 < telemetry::Latencies().size() && BucketBegin(bucket) < slow_request) ++bucket;
  uint64_t all = 0;
  uint64_t slow = 0;
  for (size_t slice = 0; slice <= kSlowSlices; ++slice) {
    const telemetry::Latencies& counts = log.points()[slice].traffic.latencies;
    const uint64_t its_all = std::reduce(counts.begin(), counts.end(), uint64_t{0});
    const uint64_t its_slow = std::reduce(counts.begin() + bucket, counts.end(), uint64_t{0});
    // The current slice is mostly empty, because the threads deliver their counts at its end.
    if (10 * its_slow < its_all || (slice > 0 && its_slow == 0)) return std::nullopt;
    all += its_all;
    slow += its_slow;
  }
  if (slow < kSlowRequestsMin) return std::nullopt;
  const auto [method, stage] = FindCulprit(log, log.points()[kSlowSlices].begin);
  const StageAdvice& advice = AdviceFor(stage);
  const std::string keyspace = log.name().empty() ? "" : " to the keyspace " + log.name();
  return Condition{
      Condition::Severity::kWarning,
      "requests_slow",
      absl::StrCat("for 30 s, ", 100 * slow / all, " % of its clients' requests", keyspace,
                   " have taken over ", BucketBegin(bucket) / Milliseconds(1), " ms: above all ",
                   method, ", in the stage ", stage, " (", advice.cause, ")"),
      {{advice.way_out},
       {"See who causes the load. If such times are normal here, raise "
        "--warning-unary-request-duration.",
        "lockstep top"}}};
}

}  // namespace lockstep::diagnostics
