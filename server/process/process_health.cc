#include "server/process/process_health.h"

#include <unistd.h>

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <fstream>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/node/node_options.h"
#include "lockstep/module.h"
#include "net/loop.h"
#include "net/system_devices.h"

namespace lockstep::server {
namespace {

constexpr int64_t kCrashLoopSeconds = 600;
constexpr size_t kCrashLoopEnds = 4;
constexpr size_t kStartsKept = 16;

constexpr Duration kTimerProbePause = Milliseconds(250);
constexpr Duration kLateTimer = Milliseconds(100);
constexpr size_t kTimerProbes = 64;

struct CrashLoop final {
  size_t ends = 0;
  MonoTime until;  // when this process has outlived the others by far
};

// Returns the recent starts that had no clean stop, and this one, in seconds since 1970.
std::vector<int64_t> RecordStartBlocking(const std::string& path) {
  const int64_t now = (net::SystemClock().Wall() - WallTime()) / Seconds(1);
  std::vector<int64_t> starts;
  std::ifstream earlier(path);
  for (int64_t start = 0; starts.size() < kStartsKept && earlier >> start;) {
    if (start <= now && start > now - kCrashLoopSeconds) starts.push_back(start);
  }
  if (starts.size() == kStartsKept) starts.erase(starts.begin());
  starts.push_back(now);
  std::ranges::sort(starts);
  std::ofstream next(path);
  for (const int64_t start : starts) next << start << '\n';
  return starts;
}

CrashLoop JudgeStarts(const std::vector<int64_t>& starts) {
  if (starts.size() <= kCrashLoopEnds) return {};
  std::vector<int64_t> runs;
  for (size_t i = 1; i < starts.size(); ++i) runs.push_back(starts[i] - starts[i - 1]);
  std::ranges::sort(runs);
  const int64_t usual = std::max<int64_t>(runs[runs.size() / 2], 1);
  return {runs.size(), net::ReadMonotonicClock() + Seconds(2 * usual)};
}

class ProcessCheck final : public Module {
 public:
  ProcessCheck(const ModuleHost& /*host*/, const CrashLoop& loop) : loop_(loop) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([this](Fiber& fiber, std::vector<Condition>& found) {
      if (fiber.now() < loop_.until) found.push_back(DescribeCrashLoop());
      if (3 * late_.count() >= kTimerProbes) found.push_back(DescribeStarvation());
    });
  }

  void Spawn(fiber::Scope& work) override {
    work.Spawn("process.timer_probe", [this](Fiber& fiber) {
      for (size_t probe = 0;; ++probe) {
        const MonoTime due = fiber.now() + kTimerProbePause;
        fiber.SleepUntil(due);
        late_[probe % kTimerProbes] = fiber.now() - due >= kLateTimer;
      }
    });
  }

 private:
  Condition DescribeCrashLoop() const {
    return {Condition::Severity::kWarning,
            "crash_loop",
            absl::StrCat("its process has died or failed to start ", loop_.ends,
                         " times within 10 minutes, and has not yet run for much longer"),
            {{"Read the end of its previous logs. If they name no cause, it was killed: look for "
              "the kernel's OOM killer or a liveness probe."}}};
  }

  Condition DescribeStarvation() const {
    return {
        Condition::Severity::kWarning,
        "cpu_starved",
        absl::StrCat(100 * late_.count() / kTimerProbes,
                     " % of its recent timers were 100 ms or more late, and so is each request"),
        {{"On its host, look for a CPU limit, other busy programs or swapping. If it uses a "
          "whole core, find who causes the load.",
          "lockstep top"}}};
  }

  const CrashLoop loop_;
  std::bitset<kTimerProbes> late_;
};

}  // namespace

void AddProcessChecksBlocking(const std::string& data_dir, replica::NodeOptions& options) {
  const CrashLoop loop = JudgeStarts(RecordStartBlocking(data_dir + "/LOCK"));
  AddModule(options, {.start = [loop](const ModuleHost& host) {
              if (host.is_first_group) host.Start<ProcessCheck>(loop);
            }});
}

void NoteCleanStopBlocking(const std::string& data_dir) {
  [[maybe_unused]] const int result = truncate((data_dir + "/LOCK").c_str(), 0);
}

}  // namespace lockstep::server
