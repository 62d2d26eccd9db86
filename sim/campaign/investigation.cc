#include "sim/campaign/investigation.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "framework/base/mutant_on.h"
#include "framework/health/assessment.h"
#include "sim/campaign/causality.h"
#include "sim/campaign/event_form.h"
#include "sim/campaign/tape_facts.h"
#include "sim/campaign/trial.h"
#include "sim/cluster/universe_process.h"
#include "sim/cluster/worker_death.h"
#include "sim/report/ascii.h"
#include "sim/report/page.h"
#include "sim/report/promises.h"
#include "sim/report/story.h"
#include "sim/report/timeline.h"
#include "sim/shrink/shrinker.h"
#include "sim/shrink/signature.h"
#include "sim/shrink/tape_size.h"
#include "sim/small_limits.h"

namespace lockstep::campaign {
namespace {

// A universe that its tape leaves alone ends soon; one that does not end must not eat the budget.
constexpr Duration kTrialCpuMin = Seconds(2);
constexpr Duration kTrialCpuMax = Seconds(60);

// Besides those of the shrinker: the first one, that of the shrunk tape, and the recorded one.
constexpr int kOtherReplays = 3;
// Between the two parts of what a recorded replay reports: the page's data, and text.
constexpr char kSeparator = '\x1e';

double InSeconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

std::string Hex(uint64_t hash) { return absl::StrFormat("%016x", hash); }

class Investigator final {
 public:
  Investigator(const InvestigationOptions& options, const sim::RunOptions& run)
      : options_(options), run_(run), mutant_(simulator_.MutantId(options.mutant)) {}

  std::optional<Finding> Run(uint64_t seed, const sim::Tape* tape) {
    const Duration cpu_max = options_.is_endless
                                 ? std::clamp(options_.shrink_cpu / 2, kTrialCpuMin, kTrialCpuMax)
                                 : kTrialCpuMax;
    TrialResult first = RunTrials({{seed, mutant_, tape, {}, {}}}, 1, run_, cpu_max)[0];
    if (!first.run.violation) return std::nullopt;
    found_.signature = sim::SignatureOf(*first.run.violation);
    found_.entries_first = first.run.tape.entries.size();
    found_.first = std::move(first.run);
    found_.shrunk = found_.first;
    first_cpu_ = first.cpu;
    cpu_each_ = std::clamp(5 * first.cpu, kTrialCpuMin, kTrialCpuMax);
    // Each replay of such a run would take all the time that it gets.
    const bool is_endless = found_.first.violation->verdict.starts_with(sim::kEndlessVerdict);
    if (!is_endless) Shrink();
    Keep();
    if (options_.report && !is_endless) Show();
    Describe();
    return std::move(found_);
  }

 private:
  void Shrink() {
    if (options_.shrink_cpu == Duration(0)) return;
    sim::ReplayTrials trials(run_, {found_.signature, std::max<size_t>(1, options_.jobs), cpu_each_,
                                    options_.shrink_cpu - kOtherReplays * first_cpu_,
                                    [bug = mutant_](sim::RunOptions&) { mutant::Plant(bug); }});
    sim::Shrinker shrinker(trials, [&](const sim::ShrinkProgress& progress) {
      if (!options_.progress) return;
      std::fprintf(stderr, "\rshrinking: %zu of %zu entries, %llu replays, %.0f s CPU, %s\033[K",
                   progress.entries, progress.entries_first,
                   static_cast<unsigned long long>(progress.replays), InSeconds(trials.cpu()),
                   progress.phase.c_str());
    });
    std::optional<sim::Tape> shrunk = shrinker.Shrink(found_.first.tape);
    if (options_.progress) std::fprintf(stderr, "\r\033[K");
    found_.replays = shrinker.progress().replays;
    found_.cpu = trials.cpu();
    if (!shrunk) {
      absl::StrAppend(&found_.text, "not shrunk: ",
                      trials.spent() ? "--shrink-for is too short for a replay\n"
                                     : "its tape does not fail in the same way\n");
      return;
    }
    found_.restated = RestateByEvents(*shrunk, mutant_, run_, trials);
    found_.shrunk =
        RunTrials({{shrunk->seed, mutant_, &*shrunk, {}, {}}}, 1, run_, cpu_each_)[0].run;
  }

  std::string ReplayCommand() const {
    return absl::StrCat(simulator_.command, " --tape ", health::ShellWord(found_.tape_file));
  }
  std::string KeepCommand() const {
    return absl::StrCat("cp ", health::ShellWord(found_.tape_file), " ", simulator_.kept_tapes);
  }

  // What a person reads first.
  void Describe() {
    const sim::RunResult& run = found_.shrunk;
    std::string text =
        absl::StrFormat("FAIL %s  seed=%d  hash=%s  events=%d  vtime=%.3fs\n%s%s (%s)\n",
                        run.violation->oracle, found_.first.seed, Hex(run.hash), run.events,
                        InSeconds(run.virtual_time), sim::PromiseLine(run.violation->oracle),
                        sim::VerdictLines(run.violation->verdict, " "), run.violation->where);
    if (!found_.tape_file.empty()) {
      absl::StrAppendFormat(&text, "shrunk: %s   (%s; %d of %d entries, %d replays, %.1f s CPU)\n",
                            ReplayCommand(), sim::ShowTapeSize(run.tape), run.tape.entries.size(),
                            found_.entries_first, found_.replays, InSeconds(found_.cpu));
      if (!simulator_.kept_tapes.empty()) {
        absl::StrAppend(&text, "keep  : ", KeepCommand(),
                        "   (every tape there is replayed by ctest)\n");
      }
      if (has_page_) absl::StrAppend(&text, "page  : ", found_.page_file, "\n");
      absl::StrAppend(&text, "debug : ", ReplayCommand(), " --gdb\n");
    }
    found_.text = text + sim::SmallLimitsLine(run.tape) + found_.text;
  }

  // The tape as a file that replays by itself.
  void Keep() {
    sim::Tape& tape = found_.shrunk.tape;
    AddFacts(simulator_, options_.universe, options_.mutant, tape);
    tape.with["signature"] = found_.signature;
    tape.with["hash"] = Hex(found_.shrunk.hash);
    if (options_.directory.empty()) return;
    std::error_code error;
    std::filesystem::create_directories(options_.directory, error);
    const std::string& prefix =
        simulator_.runs_tests ? options_.universe.workload : options_.mutant;
    const std::string stem =
        absl::StrCat(options_.directory, "/", prefix, prefix.empty() ? "" : "-",
                     sim::FileNameOf(found_.signature));
    found_.tape_file = stem + ".tape";
    found_.page_file = stem + ".html";
    const checkers::Violation& violation = *found_.shrunk.violation;
    std::ofstream file(found_.tape_file);
    file << tape.ToText(
        {absl::StrCat(violation.oracle, " (", violation.where, ")"),
         absl::StrCat("found by seed ", found_.first.seed, ", ", tape.entries.size(), " of ",
                      found_.entries_first, " entries, ", found_.replays, " replays")});
    if (file.flush()) return;
    absl::StrAppend(&found_.text, "no tape and no page: ", options_.directory,
                    " cannot be written; choose another directory with --failures\n");
    found_.tape_file.clear();
    found_.page_file.clear();
  }

  // The two passes of the curve get what shrinking has left of the budget. Expensive runs get fewer
  // repeats, because a budget that ends early would leave out the late moments.
  CausalityOptions CurveOptions() const {
    CausalityOptions how;
    how.workers = std::max<size_t>(1, options_.jobs);
    how.cpu_each_max = cpu_each_;
    if (options_.shrink_cpu > Duration(0))
      how.cpu_max =
          (options_.shrink_cpu - found_.cpu - kOtherReplays * first_cpu_) / 2 - first_cpu_;
    const Duration per_repeat = static_cast<int64_t>(how.moments) * (first_cpu_ + Milliseconds(1));
    how.runs_each = static_cast<size_t>(
        std::clamp<int64_t>(how.cpu_max / per_repeat, 0, static_cast<int64_t>(how.runs_each)));
    return how;
  }

  // Once more, with somebody who takes notes.
  void Show() {
    const sim::RunResult& run = found_.shrunk;
    if (const CausalityOptions how = CurveOptions(); options_.curve && how.runs_each >= 2) {
      if (options_.progress) std::fprintf(stderr, "\rmeasuring when it was decided\033[K");
      found_.curve = MeasureCurve(run, mutant_, found_.signature, run_, how);
      if (options_.progress) std::fprintf(stderr, "\r\033[K");
    }
    sim::Timeline timeline;
    TrialJob job{run.seed, mutant_, &run.tape, {}, {}};
    job.prepare = [&](sim::RunOptions& run_options) {
      run_options.recorder = &timeline;
      run_options.shown = sim::GroupOf(*run.violation);
    };
    job.report = [&] {
      timeline.MarkOffenders(run.violation->verdict);
      return absl::StrCat(sim::TimelineJson(timeline), std::string(1, kSeparator),
                          TimelineText(timeline));
    };
    const std::string report = RunTrials({job}, 1, run_, cpu_each_)[0].report;
    const size_t end = report.find(kSeparator);
    if (end == std::string::npos) {
      absl::StrAppend(&found_.text, "no timeline: the process died before it was told\n");
      return;
    }
    found_.text += report.substr(end + 1);
    if (!found_.page_file.empty()) {
      std::ofstream page(found_.page_file);
      has_page_ = (page << sim::Page(Head(), report.substr(0, end))).flush().good();
    }
  }

  std::string TimelineText(const sim::Timeline& timeline) const {
    const checkers::Violation& violation = *found_.shrunk.violation;
    std::string text = absl::StrCat(
        sim::KeyStory(timeline, violation.where + " " + violation.verdict), "disasters:\n",
        sim::DisasterList(timeline), sim::AsciiTimeline(timeline), sim::ShowCurve(found_.curve));
    const std::string guilty =
        sim::HappenedIn(timeline, found_.curve.guilty_from_ns, found_.curve.guilty_to_ns);
    if (!guilty.empty()) absl::StrAppend(&text, "in it              :  ", guilty, "\n");
    return text + sim::LastEvents(timeline);
  }

  sim::PageHead Head() const {
    const sim::RunResult& run = found_.shrunk;
    sim::PageHead head;
    head.oracle = run.violation->oracle;
    head.verdict = run.violation->verdict;
    head.where = run.violation->where;
    head.facts = {
        {"seed", absl::StrCat(found_.first.seed)},
        {"hash", Hex(run.hash)},
        {"events", absl::StrCat(run.events)},
        {"tape", absl::StrCat(run.tape.entries.size(), " of ", found_.entries_first, " entries")}};
    if (!options_.mutant.empty()) {
      head.facts.emplace_back(
          "planted bug",
          absl::StrCat(options_.mutant, ", ", simulator_.FindMutant(options_.mutant)->breaks));
    }
    head.commands = {{"replay", ReplayCommand()}, {"debug", ReplayCommand() + " --gdb"}};
    if (!simulator_.kept_tapes.empty()) head.commands.emplace_back("keep", KeepCommand());
    head.curve = found_.curve;
    return head;
  }

  const InvestigationOptions& options_;
  const Simulator& simulator_ = *options_.simulator;
  const sim::RunOptions& run_;
  mutant::Id mutant_;
  Duration first_cpu_{0};  // of the run before shrinking
  Duration cpu_each_{0};
  bool has_page_ = false;
  Finding found_;
};

}  // namespace

std::optional<Finding> Investigate(uint64_t seed, const sim::Tape* tape,
                                   const InvestigationOptions& options,
                                   const sim::RunOptions& run) {
  return Investigator(options, run).Run(seed, tape);
}

}  // namespace lockstep::campaign
