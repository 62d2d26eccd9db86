#include "sim/campaign/debugger.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/mutant_on.h"
#include "sim/campaign/trial.h"
#include "sim/report/story.h"
#include "sim/report/timeline.h"
#include "sim/world.h"
#include "sim/wrong_event.h"

namespace lockstep::campaign {
namespace {

// The event in which an oracle fails or the process dies. A wrong answer or an exception is noticed
// after its handler has run; then it is the event that sends the operation.
uint64_t FindWrongEvent(const sim::Tape& tape, mutant::Id mutant, const sim::RunOptions& options,
                        const checkers::Violation& violation) {
  sim::Timeline timeline;
  std::vector<int64_t> times;  // of the events that are over
  uint64_t failing = 0;
  TrialJob job{tape.seed, mutant, &tape, {}, {}};
  job.prepare = [&](sim::RunOptions& run) {
    run.recorder = &timeline;
    run.on_world = [&](sim::World& world) {
      world.set_after_event([&] { times.push_back(world.now().ns); });
    };
    sim::ListenForWrongEvent([&] { failing = failing == 0 ? times.size() + 1 : failing; });
  };
  job.report = [&] {
    if (times.empty()) return std::string("0");
    if (violation.oracle == "crash") return absl::StrCat(times.size() + 1);
    const uint64_t last = failing != 0 ? std::min<uint64_t>(failing, times.size()) : times.size();
    timeline.MarkOffenders(violation.verdict);
    std::optional<int64_t> sent;
    for (const sim::Timeline::Operation& one : timeline.operations()) {
      const int64_t now = times[last - 1];
      const bool is_open =
          one.called <= now && (one.returned == sim::kNotYet || one.returned >= now);
      if (one.offends || (violation.oracle == "exception" && is_open && !sent)) sent = one.called;
    }
    if (!sent) return absl::StrCat(last);
    const auto event =
        static_cast<uint64_t>(std::ranges::lower_bound(times, *sent) - times.begin());
    return absl::StrCat(std::min(last, event + 1));
  };
  uint64_t event = 0;
  return absl::SimpleAtoi(RunTrials({job}, 1, options, Seconds(60))[0].report, &event) ? event : 0;
}

void Trap(const std::string& message) {
  const std::string text = absl::StrCat("\n", message, "\n");
  std::fputs(text.c_str(), stderr);
  std::raise(SIGTRAP);
}

}  // namespace

int StartGdb(const std::string& path, const sim::Tape& tape, mutant::Id mutant,
             const sim::RunOptions& options, const checkers::Violation& violation) {
  const std::string event = absl::StrCat(FindWrongEvent(tape, mutant, options, violation));
  const std::string program = std::filesystem::read_symlink("/proc/self/exe");
  std::printf("FAIL %s\n%s\n", violation.oracle.c_str(),
              sim::VerdictLines(violation.verdict, " ").c_str());
  std::fflush(stdout);
  execlp("gdb", "gdb", "-quiet", "-ex", "run", "--args", program.c_str(), "--tape", path.c_str(),
         kStopEventFlag, event.c_str(), nullptr);
  std::fprintf(stderr,
               "--gdb: cannot start gdb (%s). Install it, or run this in another debugger:\n"
               "  %s --tape %s %s %s\n",
               std::strerror(errno), program.c_str(), path.c_str(), kStopEventFlag, event.c_str());
  return 2;
}

int ReplayWithStops(const sim::Tape& tape, mutant::Id mutant, sim::RunOptions options,
                    uint64_t event) {
  mutant::Plant(mutant);
  bool has_failed = false;
  uint64_t events = 0;
  sim::ListenForWrongEvent([&] {
    if (!std::exchange(has_failed, true)) Trap("The oracle fails here.");
  });
  options.on_world = [&](sim::World& world) {
    world.set_after_event([&] {
      if (++events + 1 != event) return;
      Trap(absl::StrCat(
          "At ", sim::ShowTime(world.now().ns), ", event ", event,
          " is the first that can be wrong, and runs next. Set breakpoints, then `continue`."));
    });
  };
  const bool is_violated = sim::RunSeed(tape.seed, options, &tape).violation.has_value();
  sim::ListenForWrongEvent(nullptr);
  return is_violated ? 1 : 0;
}

}  // namespace lockstep::campaign
