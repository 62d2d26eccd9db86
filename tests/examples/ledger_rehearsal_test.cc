// Rehearses the ledger's upgrade from a real backup. e2e_ledger_operations makes it, and names it
// in LEDGER_BACKUP.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <string>

#include "examples/ledger/ledger.h"
#include "lockstep/simulation.h"

namespace ledger {
namespace {

// The backup has the accounts a0 to a3 of the tenant acme.
void MoveRealMoney(lockstep::Scenario& run) {
  run.client_options().token = "secret";
  run.AddAction([](lockstep::Turn& turn) {
    Move move;
    move.set_account("a" + std::to_string(turn.Below(4)));
    move.set_to("a" + std::to_string(turn.Below(4)));
    move.set_amount(1);
    turn.Send(kTransfer(move)).IgnoreError();
  });
  run.Eventually([&run] {
    Page page;
    page.set_account("a0");
    const auto first = run.Peek(kStatement(page), "acme");
    return first.ok() && first->entries(0).memo() == "deposit"
               ? absl::OkStatus()
               : absl::InternalError("the backup's rows are missing");
  });
}

TEST(Ledger, RehearsesItsUpgradeFromABackup) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): there is one thread
  const char* const backup = std::getenv("LEDGER_BACKUP");
  if (backup == nullptr) GTEST_SKIP() << "LEDGER_BACKUP is not set";
  const lockstep::sim::RunOptions options =
      lockstep::Simulation(Book(2)).UpgradeFrom(Book(1)).StartFrom(backup).Setup(MoveRealMoney);
  uint64_t upgrades = 0;
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    lockstep::sim::RunResult result = lockstep::sim::RunSeed(seed, options);
    ASSERT_EQ(result.violation ? result.violation->verdict : "", "") << "seed " << seed;
    upgrades += result.marks[options.marks.back()];
  }
  EXPECT_GT(upgrades, 0u);
}

}  // namespace
}  // namespace ledger
