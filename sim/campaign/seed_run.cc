#include "sim/campaign/seed_run.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <fstream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/random.h"
#include "sim/campaign/corpus.h"
#include "sim/campaign/seed_pool.h"
#include "sim/cluster/result_json.h"
#include "sim/cluster/worker_death.h"
#include "sim/report/promises.h"
#include "sim/report/story.h"
#include "sim/report/timeline.h"
#include "sim/shrink/signature.h"
#include "sim/small_limits.h"

namespace lockstep::campaign {
namespace {

// Totals of a run of many seeds.
struct RunSummary final {
  uint64_t seeds = 0;
  uint64_t failed = 0;
  uint64_t events = 0;
  uint64_t completed = 0;
  uint64_t invoked = 0;
  uint64_t several_shards = 0;
  uint64_t doubles = 0;
  double virtual_seconds = 0;
  uint64_t hash = 0;  // of all hashes, in no order
  sim::FaultCounters faults;
  std::map<std::string, uint64_t> marks;
  sim::EventPairs pairs;
  Duration cpu{0};
  std::map<std::string, Duration> cpu_by_workload;
  // The seeds and the processor time that each mark took to be reached.
  std::map<std::string, std::pair<uint64_t, Duration>> first_reached;

  void Add(const sim::RunResult& result) {
    ++seeds;
    failed += result.violation ? 1 : 0;
    events += result.events;
    completed += result.completed;
    invoked += result.invoked;
    doubles += result.is_double ? 1 : 0;
    several_shards += result.shards > 1 ? 1 : 0;
    virtual_seconds += std::chrono::duration<double>(result.virtual_time).count();
    hash += base::Mix64(result.hash ^ result.seed);
    cpu += result.cpu;
    for (const auto& [mark, count] : result.marks) {
      marks[mark] += count;
      if (count > 0) first_reached.try_emplace(mark, seeds, cpu);
      if (count > 0 && mark.starts_with("workload.")) cpu_by_workload[mark] += result.cpu;
    }
    pairs.Add(result.pairs);
    for (size_t i = 0; i < static_cast<size_t>(sim::FaultClass::kCount); ++i) {
      const auto fault = static_cast<sim::FaultClass>(i);
      faults.Add(fault, result.faults.of(fault));
    }
  }
};

std::string ReplayCommand(const Flags& flags, uint64_t seed) {
  std::vector<std::string> words = UniverseArguments(flags);
  words.insert(words.begin(), {flags.simulator->command, "--seed", std::to_string(seed)});
  return absl::StrJoin(words, " ");
}

bool WriteJunit(const std::string& path, const Flags& flags, Corpus& corpus) {
  corpus.universe = absl::StrJoin(UniverseArguments(flags), " ");
  if (std::ofstream(path) << JunitXml(corpus) << std::flush) return true;
  std::fprintf(stderr, "--junit %s: the file cannot be written\n", path.c_str());
  return false;
}

void PrintFailure(const Flags& flags, const sim::RunResult& result) {
  std::printf("\nFAIL %s  seed=%" PRIu64 "  hash=%016" PRIx64 "  events=%" PRIu64
              "  vtime=%.3fs\n%s (%s)\n",
              result.violation->oracle.c_str(), result.seed, result.hash, result.events,
              std::chrono::duration<double>(result.virtual_time).count(),
              sim::VerdictLines(result.violation->verdict, "  ").c_str(),
              result.violation->where.c_str());
  if (const std::string promise = sim::PromiseLine(result.violation->oracle); !promise.empty())
    std::printf("  %s", promise.c_str());
  std::fputs(sim::SmallLimitsLine(result.tape, "  ").c_str(), stdout);
  std::printf("  repro: %s%s\n", ReplayCommand(flags, result.seed).c_str(),
              result.violation->oracle == "determinism" ? " --double 100" : "");
  std::fflush(stdout);
}

// Returns how many classes never took effect although the profile has them.
size_t PrintFaults(const RunSummary& summary, const sim::FaultProfile& profile) {
  size_t silent = 0;
  std::printf("faults that took effect:\n");
  for (size_t i = 0; i < static_cast<size_t>(sim::FaultClass::kCount); ++i) {
    const auto fault = static_cast<sim::FaultClass>(i);
    const uint64_t count = summary.faults.of(fault);
    const bool is_on = sim::MayTakeEffect(profile, fault);
    silent += count == 0 && is_on ? 1 : 0;
    std::printf("  %-26s %12" PRIu64 "%s\n", std::string(sim::NameOf(fault)).c_str(), count,
                !is_on       ? "  (off)"
                : count == 0 ? "  NEVER"
                             : "");
  }
  return silent;
}

size_t PrintMarks(const RunSummary& summary, const Simulator& simulator) {
  size_t silent = 0;
  std::printf("marks that were reached:\n");
  for (const auto& [mark, count] : summary.marks) {
    const bool is_rare = simulator.is_rare_mark(mark);
    silent += count == 0 && !is_rare ? 1 : 0;
    std::printf("  %-36s %12" PRIu64 "%s%s\n", mark.c_str(), count, count == 0 ? "  NEVER" : "",
                is_rare ? "  (rare)" : "");
  }
  return silent;
}

std::string UnreachedMarks(const RunSummary& summary, const Simulator& simulator) {
  std::vector<std::string> marks;
  for (const auto& [mark, count] : summary.marks) {
    if (count == 0 && !simulator.is_rare_mark(mark)) marks.push_back(mark);
  }
  return absl::StrJoin(marks, ", ");
}

void PrintUntestedPromises(const RunSummary& summary) {
  for (sim::Promise& promise : sim::Promises()) {
    std::erase_if(promise.marks, [&](const std::string& mark) {
      const auto found = summary.marks.find(mark);
      return found == summary.marks.end() || found->second > 0;
    });
    if (promise.marks.empty()) continue;
    std::printf("not fully tested: %s (%s)\n", promise.text.c_str(),
                absl::StrJoin(promise.marks, ", ").c_str());
  }
}

// REQUIRES: all of `required` that are not rare were reached.
void PrintTimeToMarks(const RunSummary& summary, const std::vector<std::string>& required,
                      const Simulator& simulator) {
  std::pair<uint64_t, Duration> latest;
  std::string last;
  for (const std::string& mark : required) {
    if (simulator.is_rare_mark(mark) || summary.first_reached.at(mark) <= latest) continue;
    latest = summary.first_reached.at(mark);
    last = mark;
  }
  if (last.empty()) return;
  std::printf("all required marks were reached after %" PRIu64
              " seeds and %.1f s of CPU time, last %s\n",
              latest.first, std::chrono::duration<double>(latest.second).count(), last.c_str());
}

void PrintTotals(const RunSummary& summary, double wall, size_t jobs) {
  std::printf("%" PRIu64 " seeds (%" PRIu64 " with several shards per node, %" PRIu64
              " run twice), %" PRIu64 " failed; %" PRIu64 " of %" PRIu64 " operations answered\n",
              summary.seeds, summary.several_shards, summary.doubles, summary.failed,
              summary.completed, summary.invoked);
  std::printf("%.1f s: %.1f seeds/s, %.0f events/s, %.0fx real time (%zu processes)\n", wall,
              static_cast<double>(summary.seeds) / wall, static_cast<double>(summary.events) / wall,
              summary.virtual_seconds / wall, jobs);
  if (summary.cpu_by_workload.size() < 2) return;
  std::printf("CPU seconds:");
  for (const auto& [mark, cpu] : summary.cpu_by_workload)
    std::printf(" %s %.1f", mark.substr(mark.find('.') + 1).c_str(),
                std::chrono::duration<double>(cpu).count());
  std::printf("\n");
}

// How some seeds run. Those of the corpus are short even if the others are not.
struct Batch final {
  Flags flags;
  sim::RunOptions run;
};

// The first failure of each kind is shrunk, shown and kept.
class Follower final {
 public:
  void Saw(const sim::RunResult& result, const Batch& batch) {
    if (!signatures_.insert(sim::SignatureOf(*result.violation)).second) return;
    (result.violation->oracle == "determinism" ? astray_ : failed_)
        .emplace_back(result.seed, batch);
    if (result.violation->verdict.starts_with(sim::kEndlessVerdict)) endless_.insert(result.seed);
  }
  void Follow() const {
    for (const auto& [seed, batch] : astray_) {
      std::printf("\nseed %" PRIu64 " is not the same universe in two processes\n%s", seed,
                  sim::FindDivergence(seed, UniverseArguments(batch.flags)).c_str());
    }
    for (const auto& [seed, batch] : failed_) {
      if (batch.flags.shrink_seconds == 0) continue;
      InvestigationOptions how = InvestigationOf(batch.flags);
      how.is_endless = endless_.contains(seed);
      const auto finding = Investigate(seed, nullptr, how, batch.run);
      if (finding) std::printf("\n%s", finding->text.c_str());
    }
  }

 private:
  std::set<std::string> signatures_;
  std::vector<std::pair<uint64_t, Batch>> failed_;
  std::vector<std::pair<uint64_t, Batch>> astray_;
  std::set<uint64_t> endless_;
};

// Runs batches of seeds, prints their failures as they come, and adds them up.
class SeedRunner final {
 public:
  SeedRunner(const SeedRunOptions& options, RunSummary& summary, Corpus& results)
      : options_(options), summary_(summary), results_(results) {}

  // The workers take the seeds of `all` in turn.
  void Run(SeedRange all, const Flags& flags, const sim::RunOptions& run) {
    all.step = std::max<size_t>(1, flags.jobs);
    all.mutant = flags.simulator->MutantId(flags.mutant);
    std::vector<SeedRange> ranges;
    for (; ranges.size() < all.step; ++all.first) ranges.push_back(all);
    const auto on_result = [&](const SeedRange& range, const sim::RunResult& result) {
      if (!range.list.empty()) corpus_hashes_[result.seed] = result.hash;
      Note(result, flags, run);
      return true;
    };
    RunRanges(ranges, ranges.size(), run, on_result, DoublingOf(flags));
  }

  void RunCorpus(Flags flags) {
    flags.universe.is_short = true;
    const auto runs = std::span(flags.simulator->corpus).first(options_.corpus_runs);
    std::vector<uint64_t> seeds;
    for (const CorpusRun& run : runs) seeds.push_back(run.seed);
    Run({.end = seeds.size(), .list = seeds}, flags,
        flags.simulator->make_run(flags.universe).value());
    if (options_.json) return;
    const auto stale = std::count_if(runs.begin(), runs.end(), [this](const CorpusRun& run) {
      return corpus_hashes_.at(run.seed) != run.hash;
    });
    std::printf("%zu runs of the corpus are done; fresh seeds follow from %" PRIu64 "\n",
                runs.size(), options_.first);
    if (stale > 0 && flags.mutant.empty()) {
      std::printf(
          "%td of them are stale: the code or a library has changed, so they may reach less. "
          "In a checkout, ci/coverage --campaign 60 renews the corpus.\n",
          stale);
    }
    std::fflush(stdout);
  }

  uint64_t last_hash() const { return last_hash_; }
  const Follower& follower() const { return follower_; }

 private:
  void Note(const sim::RunResult& result, const Flags& flags, const sim::RunOptions& run) {
    summary_.Add(result);
    results_.Add(result);
    last_hash_ = result.hash;
    if (options_.json) std::printf("%s\n", ToJson(result).c_str());
    if (result.violation) {
      if (!options_.json) PrintFailure(flags, result);
      follower_.Saw(result, {flags, run});
      for (auto& [signature, failure] : results_.failures) {
        if (failure.seed == result.seed) failure.command = ReplayCommand(flags, result.seed);
      }
    }
    if (isatty(STDERR_FILENO) != 0) {
      std::fprintf(stderr, "\r%" PRIu64 "/%" PRIu64 " seeds, %" PRIu64 " failed ", summary_.seeds,
                   options_.count, summary_.failed);
    }
  }

  const SeedRunOptions& options_;
  RunSummary& summary_;
  Corpus& results_;  // for --junit
  Follower follower_;
  std::map<uint64_t, uint64_t> corpus_hashes_;  // by seed
  uint64_t last_hash_ = 0;
};

}  // namespace

int RunSeeds(const SeedRunOptions& options, const Flags& flags, const sim::RunOptions& run) {
  const size_t jobs = std::max<size_t>(1, flags.jobs);
  RunSummary summary;
  for (const std::string& mark : run.marks) summary.marks[mark] = 0;
  Corpus corpus;
  corpus.first_seed = options.first;
  SeedRunner runner(options, summary, corpus);
  const auto start = std::chrono::steady_clock::now();
  if (options.corpus_runs > 0) runner.RunCorpus(flags);
  // If fresh seeds could make up for the whole corpus, --require-marks would pass by luck.
  const bool is_whole_corpus =
      options.corpus_runs > 0 && options.corpus_runs == flags.simulator->corpus.size();
  const std::string lacking = is_whole_corpus ? UnreachedMarks(summary, *flags.simulator) : "";
  runner.Run({.first = options.first, .end = options.first + options.count - options.corpus_runs},
             flags, run);
  const double wall =
      std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  corpus.totals.wall_ms = static_cast<uint64_t>(wall * 1'000);
  if (!options.junit.empty() && !WriteJunit(options.junit, flags, corpus)) return 2;
  if (options.json) return summary.failed > 0 ? 1 : 0;
  if (options.count == 1) {
    std::printf("seed %" PRIu64 " hash %016" PRIx64 " events %" PRIu64 "\n", options.first,
                runner.last_hash(), summary.events);
  }
  PrintTotals(summary, wall, jobs);
  runner.follower().Follow();
  if (options.count == 1) return summary.failed > 0 ? 1 : 0;
  const size_t silent = PrintFaults(summary, run.profile);
  if (options.require_faults && silent > 0) {
    std::printf("%zu fault class(es) never took effect\n", silent);
    return 1;
  }
  if (run.nodes > 0) {
    std::printf("messages that arrived, by the receiver's role:\n%s",
                summary.pairs.Table().c_str());
  }
  const size_t unreached = PrintMarks(summary, *flags.simulator);
  if (unreached == 0) PrintTimeToMarks(summary, run.marks, *flags.simulator);
  if (options.require_marks && unreached > 0) {
    PrintUntestedPromises(summary);
    std::printf("%zu mark(s) were never reached in %" PRIu64
                " seeds; more --seeds may reach them\n",
                unreached, summary.seeds);
    return 1;
  }
  if (options.require_marks && !lacking.empty()) {
    std::printf("only fresh seeds reached %s; ci/coverage --campaign 60 renews the corpus\n",
                lacking.c_str());
    return 1;
  }
  return summary.failed > 0 ? 1 : 0;
}

}  // namespace lockstep::campaign
