// Searches for a generated bug by plain seeds or by branching, until a CPU budget is spent.
// Usage: sim_search STRATEGY FIRST_SEED SECONDS. Exit code 1: a run failed.
// Link it with -Wl,--wrap=main into the lockstep-sim of `ci/mutate build services`.
// Strategies: plain, marks, branches, bursts. GENERATED_BUG chooses the bug.
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <new>
#include <string_view>
#include <vector>

#include "cli/simulate/universe.h"
#include "framework/base/checksum.h"
#include "framework/base/random.h"
#include "sim/cluster/universe_process.h"
#include "sim/cluster/worker_death.h"
#include "sim/world.h"

// ci/mutate sets a byte for each outcome of a branch: that is the coverage.
namespace generated_bug {
extern unsigned char* noted;
}

namespace lockstep {
namespace {

constexpr size_t kBranchFeatures = 1 << 14;
constexpr size_t kFeatures = 2 * kBranchFeatures;  // then marks and abstract states
constexpr int64_t kFirstMomentMs = 1'000, kLastMomentMs = 12'500;
constexpr int64_t kBurstMs = 1'200;
constexpr int kBursts = 6;

struct Turn {
  int64_t at_ms;
  uint64_t salt;
};
// Reproduces a run: from each turn on, decisions come from another salt.
struct Path {
  uint64_t seed = 0;
  std::vector<Turn> turns;
};
struct Feature {
  int runs = 0, branches = 0;
  Path path;
  int64_t at_ms = 0;
};
struct Shared {
  std::array<int64_t, kFeatures> first_ms;
  std::array<uint64_t, kFeatures> salt;  // of the burst that reached it; 0: none
  bool burst_failed;
};

class Search {
 public:
  Search(std::string_view strategy, uint64_t seed)
      : strategy_(strategy), seed_(seed), random_(seed) {
    campaign::UniverseOptions universe;
    universe.workload = "all";
    universe.is_short = true;
    options_ = cli::MakeRunOptions(universe).value();
    options_.on_world = [this](sim::World& world) { world_ = &world; };
    options_.on_look = [this](sim::RunControl& control) { Look(control); };
    generated_bug::noted = reached_.data();
  }

  int Run(double seconds) {
    double spent = 0, told = 0;
    for (int runs = 1; spent < seconds; ++runs) {
      if (strategy_ == "plain" || runs < 8 || runs % 2 == 1 || !Branch()) path_ = {seed_++, {}};
      *shared_ = {};
      const auto report = [this] { return Note(60'000), std::string(); };
      const auto outcome =
          sim::RunUniverses({{path_.seed, nullptr, {}, report}}, 1, options_, Seconds(15))[0];
      spent += std::chrono::duration<double>(outcome.cpu).count();
      if (outcome.run.violation || shared_->burst_failed) {
        std::printf("found %.1f seed %lu turns %zu %.100s\n", spent, path_.seed, path_.turns.size(),
                    outcome.run.violation ? outcome.run.violation->verdict.c_str() : "burst");
        return 1;
      }
      Keep();
      if (spent < told + 10) continue;
      told += 10;
      std::printf("%.0fs:%ld ", told,
                  std::count_if(features_.begin(), features_.begin() + kBranchFeatures,
                                [](const Feature& one) { return one.runs > 0; }));
    }
    std::printf("missed\n");
    return 0;
  }

 private:
  // Chooses a rare feature, and a moment just before a run reached it.
  bool Branch() {
    Feature* best = nullptr;
    uint64_t best_score = UINT64_MAX;
    const size_t first = strategy_ == "marks" ? kBranchFeatures : 0;
    for (size_t i = first; i < first + kBranchFeatures; ++i) {
      Feature& one = features_[i];
      const uint64_t score =
          static_cast<uint64_t>(one.runs + one.branches) * 1000 + random_.Below(1500);
      if (one.at_ms != 0 && score < best_score) best = &one, best_score = score;
    }
    if (best == nullptr) return false;
    ++best->branches;
    path_ = best->path;
    const int64_t at_ms = best->at_ms - 100 * static_cast<int64_t>(1 + random_.Below(3));
    std::erase_if(path_.turns, [&](const Turn& turn) { return turn.at_ms > at_ms; });
    path_.turns.push_back({at_ms, random_.Next()});
    return true;
  }

  void Keep() {
    for (size_t i = 0; i < kFeatures; ++i) {
      const int64_t at_ms = shared_->first_ms[i];
      if (at_ms <= (path_.turns.empty() ? 0 : path_.turns.back().at_ms)) continue;
      Feature& one = features_[i];
      ++one.runs;
      if (at_ms < kFirstMomentMs || at_ms > kLastMomentMs) continue;
      one.path = path_;
      one.at_ms = at_ms;
      if (shared_->salt[i] != 0) one.path.turns.back().salt = shared_->salt[i];
    }
  }

  // The rest runs in a child process.
  void Note(int64_t now_ms) {
    for (size_t i = 0; i < kFeatures; ++i) {
      if (reached_[i] == 0 || shared_->first_ms[i] != 0) continue;
      shared_->first_ms[i] = std::max<int64_t>(now_ms, 1);
      shared_->salt[i] = burst_salt_;
      if (i < kBranchFeatures && features_[i].runs == 0) burst_end_ms_ = now_ms + kBurstMs;
    }
  }

  void Look(sim::RunControl& control) {
    const int64_t now_ms = control.now().ns / 1'000'000;
    if (strategy_ == "marks") {
      for (const auto& [mark, count] : world_->marks())
        reached_[kBranchFeatures + base::Checksum64(mark, 0) % kBranchFeatures] = 1;
      reached_[kBranchFeatures + control.AbstractState() % kBranchFeatures] = 1;
    }
    Note(now_ms);
    if (burst_salt_ != 0 && (now_ms >= burst_end_ms_ || now_ms + 100 >= kLastMomentMs)) _exit(2);
    while (turn_ < path_.turns.size() && now_ms >= path_.turns[turn_].at_ms) {
      const uint64_t salt = path_.turns[turn_++].salt;
      if (strategy_ == "bursts" && turn_ == path_.turns.size()) ForkBursts(now_ms, salt);
      world_->draws().GoFresh(burst_salt_ != 0 ? burst_salt_ : salt);
    }
  }

  // Short branches share one replay of the prefix. Returns only in a branch.
  void ForkBursts(int64_t now_ms, uint64_t salt) {
    for (int i = 1; i <= kBursts && !shared_->burst_failed && now_ms + 200 < kLastMomentMs; ++i) {
      if (fork() == 0) {
        sim::LimitProcessorTime(Seconds(15));
        burst_salt_ = salt + static_cast<uint64_t>(i);
        burst_end_ms_ = now_ms + kBurstMs;
        return;
      }
      int status = 0;
      wait(&status);
      shared_->burst_failed = !WIFEXITED(status) || WEXITSTATUS(status) != 2;
    }
  }

  const std::string_view strategy_;
  uint64_t seed_;
  base::SequentialRandom random_;
  sim::RunOptions options_;
  std::vector<Feature> features_{kFeatures};
  Shared* shared_ =
      new (mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0))
          Shared;
  Path path_;
  sim::World* world_ = nullptr;
  std::array<unsigned char, kFeatures> reached_{};
  size_t turn_ = 0;
  uint64_t burst_salt_ = 0;
  int64_t burst_end_ms_ = 0;
};

}  // namespace
}  // namespace lockstep

extern "C" int __wrap_main(int, char** argv) {
  return lockstep::Search(argv[1], std::strtoull(argv[2], nullptr, 10)).Run(std::atof(argv[3]));
}
