// Failing document runs shrink to the faults that they need.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "docs-memory/store/mutants.h"
#include "docs-memory/sync/mutants.h"
#include "sim/draws.h"
#include "sim/shrink/shrinker.h"
#include "sim/shrink/signature.h"
#include "tests/docs-memory/seeds.h"

namespace lockstep::docs {
namespace {

// Its budget is a number of replays, so the result does not depend on the machine's speed.
class CountedTrials final : public sim::Trials {
 public:
  CountedTrials(const sim::RunOptions& run, const sim::RunResult& failed, int replays)
      : run_(run), signature_(sim::SignatureOf(*failed.violation)), left_(replays) {}

  size_t width() const override { return 1; }
  bool spent() const override { return left_ == 0; }
  bool waits_for_recovery() const override { return false; }
  std::vector<std::optional<sim::Tape>> Run(const std::vector<sim::Tape>& tapes) override {
    --left_;
    const sim::RunResult result = sim::RunSeed(tapes[0].seed, run_, tapes.data());
    if (result.violation && sim::SignatureOf(*result.violation) == signature_) return {result.tape};
    return {std::nullopt};
  }

 private:
  const sim::RunOptions& run_;
  const std::string signature_;
  int left_;
};

class DocsShrinking : public testing::Test {
 protected:
  void TearDown() override { mutant::Plant(mutant::Id::kNone); }

  void Shrink(const sim::RunOptions& run, mutant::Id bug, int replays) {
    mutant::Plant(bug);
    first_ = RunUntilFailure(run, 50);
    ASSERT_TRUE(first_.violation);
    CountedTrials trials(run, first_, replays);
    const std::optional<sim::Tape> tape = sim::Shrinker(trials, nullptr).Shrink(first_.tape);
    ASSERT_TRUE(tape);
    shrunk_ = sim::RunSeed(tape->seed, run, &*tape);
    ASSERT_TRUE(shrunk_.violation);
    mutant::Plant(mutant::Id::kNone);
    EXPECT_FALSE(sim::RunSeed(tape->seed, run, &*tape).violation) << "without the bug";
  }

  static int64_t Entries(const sim::RunResult& result, sim::Stream stream) {
    return std::ranges::count(result.tape.entries, stream.id(), &sim::TapeEntry::stream);
  }

  sim::RunResult first_;
  sim::RunResult shrunk_;
};

TEST_F(DocsShrinking, AStoreRunLosesMostOfItsTape) {
  ASSERT_NO_FATAL_FAILURE(Shrink(StoreRun(), mutant::kM80IndexEntryNotRemoved, 150));
  EXPECT_LT(shrunk_.tape.entries.size(), first_.tape.entries.size() / 4);
  EXPECT_LT(Entries(shrunk_, "client.turn"), Entries(first_, "client.turn"));
}

TEST_F(DocsShrinking, ASyncRunLosesTheFaultsOfItsDevices) {
  ASSERT_NO_FATAL_FAILURE(Shrink(SyncRun(), mutant::kM100DroppedWhenProcessed, 80));
  EXPECT_LT(shrunk_.tape.entries.size(), first_.tape.entries.size() / 4);
  EXPECT_LT(Entries(shrunk_, "nemesis.edge"), Entries(first_, "nemesis.edge"));
}

}  // namespace
}  // namespace lockstep::docs
