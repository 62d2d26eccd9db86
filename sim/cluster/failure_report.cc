#include "sim/cluster/failure_report.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "sim/cluster/universe_process.h"
#include "sim/report/ascii.h"
#include "sim/report/page.h"
#include "sim/report/promises.h"
#include "sim/report/story.h"
#include "sim/report/timeline.h"
#include "sim/shrink/shrinker.h"
#include "sim/shrink/signature.h"
#include "sim/shrink/tape_size.h"
#include "sim/small_limits.h"

namespace lockstep::sim {
namespace {

// A replay that its tape leaves alone ends soon; one that does not end must not eat the budget.
constexpr Duration kReplayCpuMin = Seconds(2);
constexpr Duration kReplayCpuMax = Seconds(60);
constexpr size_t kWorkers = 2;

// Between the two parts of what a recorded replay reports: the page's data, and text.
constexpr char kSeparator = '\x1e';

std::string Hex(uint64_t hash) { return absl::StrFormat("%016x", hash); }

std::string InWords(const checkers::Violation& violation) {
  return absl::StrCat(violation.oracle,
                      violation.where.empty() ? "" : absl::StrCat(" (", violation.where, ")"), ": ",
                      violation.verdict);
}

// The command that runs the test, as far as it is known.
std::string TestCommand(const std::string& test) {
  const bool is_disabled = test.find("DISABLED_") != std::string::npos;
  return absl::StrCat(program_invocation_name,
                      test.empty() ? "" : absl::StrCat(" --gtest_filter=", test),
                      is_disabled ? " --gtest_also_run_disabled_tests" : "");
}

class Reporter final {
 public:
  Reporter(const RunOptions& options, const RunResult& failed, const FailureReportOptions& how)
      : options_(options), first_(failed), how_(how), shown_(failed) {}

  std::string Run() {
    const std::string signature = SignatureOf(*first_.violation);
    // Once more in a process of its own, as all that follows.
    UniverseOutcome again = Replay(first_.tape, {}, {});
    if (!again.run.violation || SignatureOf(*again.run.violation) != signature) {
      absl::StrAppend(&text_,
                      "not shrunk: replayed in a process of its own, it does not fail in the same "
                      "way; does the workload keep something between two universes?\n",
                      first_.last_events);
      return Head() + text_;
    }
    shown_ = std::move(again.run);
    if (how_.shrink_cpu > Duration(0)) Shrink(signature, again.cpu);
    text_ += PromiseLine(shown_.violation->oracle) + SmallLimitsLine(shown_.tape);
    Show();
    Keep(signature);
    return Head() + text_;
  }

 private:
  UniverseOutcome Replay(const Tape& tape, std::function<void(RunOptions&)> prepare,
                         std::function<std::string()> report) const {
    const UniverseJob job{tape.seed, &tape, std::move(prepare), std::move(report)};
    return std::move(RunUniverses({job}, 1, options_, kReplayCpuMax)[0]);
  }

  std::string Head() const {
    return absl::StrCat("universe ", first_.seed, " fails: ", InWords(*first_.violation), "\n");
  }

  void Shrink(const std::string& signature, Duration cpu_of_one) {
    ReplayTrials trials(options_, {signature,
                                   kWorkers,
                                   std::clamp(5 * cpu_of_one, kReplayCpuMin, kReplayCpuMax),
                                   how_.shrink_cpu - 3 * cpu_of_one,  // for the other replays
                                   {}});
    Shrinker shrinker(trials, nullptr);
    const std::optional<Tape> shrunk = shrinker.Shrink(shown_.tape);
    if (!shrunk) return;
    UniverseOutcome outcome = Replay(*shrunk, {}, {});
    if (!outcome.run.violation) return;
    shown_ = std::move(outcome.run);
    absl::StrAppend(&text_, "shrunk to ", shown_.tape.entries.size(), " of ",
                    first_.tape.entries.size(), " decisions, in ", shrinker.progress().replays,
                    " replays, with ", ShowTapeSize(shown_.tape), ":\n",
                    VerdictLines(InWords(*shown_.violation), "  "), "\n");
  }

  // Once more, with somebody who takes notes.
  void Show() {
    Timeline timeline;
    const checkers::Violation& violation = *shown_.violation;
    const auto prepare = [&](RunOptions& options) {
      options.recorder = &timeline;
      options.shown = GroupOf(violation);
    };
    const auto report = [&] {
      timeline.MarkOffenders(violation.verdict);
      return absl::StrCat(TimelineJson(timeline), std::string(1, kSeparator),
                          KeyStory(timeline, violation.where + " " + violation.verdict),
                          "disasters:\n", DisasterList(timeline), AsciiTimeline(timeline),
                          LastEvents(timeline));
    };
    const std::string told = Replay(shown_.tape, prepare, report).report;
    const size_t end = told.find(kSeparator);
    if (end == std::string::npos) {
      absl::StrAppend(&text_, "no timeline: the process died before it was told\n",
                      shown_.last_events);
      return;
    }
    timeline_json_ = told.substr(0, end);
    text_ += told.substr(end + 1);
  }

  void Keep(const std::string& signature) {
    const std::string command = TestCommand(how_.test);
    if (!how_.directory.empty()) {
      std::error_code ignored;  // the streams tell
      std::filesystem::create_directories(how_.directory, ignored);
      const std::string stem = absl::StrCat(how_.directory, "/", how_.test,
                                            how_.test.empty() ? "" : "-", FileNameOf(signature));
      const std::string replay = absl::StrCat("LOCKSTEP_TAPE=", stem, ".tape ", command);
      Tape tape = shown_.tape;
      if (!how_.test.empty()) tape.with["test"] = how_.test;
      tape.with["signature"] = signature;
      tape.with["hash"] = Hex(shown_.hash);
      std::ofstream tape_file(stem + ".tape");
      tape_file << tape.ToText({absl::StrCat("found by universe ", first_.seed), replay});
      std::ofstream page_file(stem + ".html");
      if (!timeline_json_.empty()) page_file << Page(HeadOfPage(replay), timeline_json_);
      tape_file.close();
      page_file.close();
      if (tape_file && page_file) {
        absl::StrAppend(&text_, "page  : ", stem, ".html\nreplay: ", replay, "\n");
        if (!how_.test.empty())
          absl::StrAppend(&text_, "debug : ", program_invocation_name, " --tape ", stem,
                          ".tape --gdb\n");
      } else {
        absl::StrAppend(&text_, "no tape and no page: ", how_.directory, " cannot be written\n");
      }
    }
    absl::StrAppend(&text_, "alone : ", command, " --gtest_random_seed=", first_.seed, "\n");
  }

  PageHead HeadOfPage(const std::string& replay) const {
    PageHead head;
    head.oracle = shown_.violation->oracle;
    head.verdict = shown_.violation->verdict;
    head.where = shown_.violation->where;
    head.facts = {{"test", how_.test},
                  {"universe", absl::StrCat(first_.seed)},
                  {"hash", Hex(shown_.hash)},
                  {"tape", absl::StrCat(shown_.tape.entries.size(), " of ",
                                        first_.tape.entries.size(), " entries")}};
    head.commands = {{"replay", replay}};
    return head;
  }

  const RunOptions& options_;
  const RunResult& first_;
  const FailureReportOptions& how_;
  RunResult shown_;  // of the smallest tape so far
  std::string timeline_json_;
  std::string text_;
};

}  // namespace

std::string ReportFailure(const RunOptions& options, const RunResult& failed,
                          const FailureReportOptions& how) {
  return Reporter(options, failed, how).Run();
}

std::string ReplayTapeFile(const RunOptions& options, const std::string& path,
                           const std::string& test) {
  std::ifstream file(path, std::ios::binary);
  if (!file) return absl::StrCat(path, ": ", std::strerror(errno));
  const std::string text((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
  const absl::StatusOr<Tape> tape = Tape::Parse(text, path);
  if (!tape.ok()) return std::string(tape.status().message());
  const auto of = tape->with.find("test");
  if (of != tape->with.end() && !test.empty() && of->second != test) {
    return absl::StrCat(path, " is a tape of another test: ", TestCommand(of->second));
  }
  for (const char* fact : {"nodes", "shards", "clients", "rate", "length", "mutant"}) {
    if (!tape->with.contains(fact)) continue;
    return absl::StrCat(path, " sets '", fact, "', which LOCKSTEP_TAPE cannot change; run ",
                        program_invocation_name, " --tape ", path);
  }
  const RunResult run =
      std::move(RunUniverses({{tape->seed, &*tape, {}, {}}}, 1, options, kReplayCpuMax)[0].run);
  if (!run.violation) return "";
  return ReportFailure(options, run, {test, "", Duration(0)});
}

}  // namespace lockstep::sim
