#include "framework/service/upgrade/migration_trial.h"

#include <algorithm>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

// Higher than that of any command, so a key made of it is unused.
constexpr uint64_t kTrialIndex = uint64_t{1} << 62;
// A trial holds all that its batches write in memory.
constexpr int kLookAheadBatches = 32;

bool ChangesStoredType(Handlers handlers, uint32_t version) {
  for (const internal::Storage storage : {internal::Storage::kTable, internal::Storage::kTimer}) {
    for (const auto& [name, versions] : handlers.all(Handlers::KindOf(storage))) {
      const internal::RowType* const before = handlers.TypeOf(storage, name, version - 1);
      const internal::RowType* const after = handlers.TypeOf(storage, name, version);
      if (before != nullptr && after != nullptr && *before != *after) return true;
    }
  }
  return false;
}

// All steps of a trial share one run, where a row that an earlier step wrote counts as converted.
// So a step that changes a type must be the first of its trial.
uint32_t LastExactStep(Handlers handlers, uint32_t from) {
  uint32_t last = from + 1;
  while (last < handlers.version() && !ChangesStoredType(handlers, last + 1)) ++last;
  return last;
}

// Call its methods within HandlerRun::Try.
class TrialSteps final {
 public:
  TrialSteps(HandlerRun& run, Handlers handlers, uint32_t version)
      : run_(run),
        handlers_(handlers),
        version_(std::min(version, handlers.version())),
        has_started_(run.own_rows().Get(kStartedKey).has_value()) {
    // An index that has stopped must not keep out the version that drops or repairs it.
    for (const auto& [id, state] : UnfinishedBackfills(run.own_rows())) {
      if (IndexOfBackfill(id) && !state.error.empty()) stopped_.insert(id);
    }
  }

  bool has_arrived() const { return run_.version() >= version_; }

  // As CommandRunner::Migrate does for each step of one entry.
  void Migrate() {
    while (!has_arrived() && !MigrationBefore(run_.own_rows(), handlers_, run_.version() + 1)) {
      run_.MigrateTo(run_.version() + 1);
      const Handlers::Handler* const hook = handlers_.FirstStart(run_.version());
      if (has_started_ || hook == handlers_.FirstStart(run_.version() - 1)) continue;
      run_.RunProcedure(hook, "");
      has_started_ = true;
    }
  }

  void RunBatches() {
    for (const auto& [id, state] : UnfinishedBackfills(run_.own_rows())) {
      if (!stopped_.contains(id)) run_.RunBackfillBatch(id, state);
    }
  }

 private:
  HandlerRun& run_;
  const Handlers handlers_;
  const uint32_t version_;
  bool has_started_;
  std::set<std::string> stopped_;
};

}  // namespace

absl::StatusOr<uint32_t> TryMigrations(Fiber& fiber, const machine::StoreView& view,
                                       const RunContext& context, const MigrationTrial& trial) {
  ASSIGN_OR_RETURN(uint32_t reached, machine::ReadMachineVersion(fiber, view));
  HandlerRun::Position position{reached, kTrialIndex, WallTime{trial.time_ns}};
  position.UseProtocol(trial.protocol);
  if (trial.attempt != 0) {
    const UpgradePause pause = UpgradePause::Read(Rows(fiber, view));
    if (pause.attempt != trial.attempt) return absl::AbortedError("the pause ran out of time");
    position.index = pause.index;
    position.time = WallTime{pause.time_ns};
  }
  RunContext apart{context.handlers, context.slot, context.scan_bytes_max};
  HandlerRun run(fiber, view, apart, RunKind::kMigration, position);
  TrialSteps steps(run, context.handlers, trial.version);
  const auto failure = run.Try([&] {
    const uint32_t from = reached;
    steps.Migrate();
    reached = run.version();
    if (reached == from) return;
    // The rehearsal chooses the version of the pause.
    if (trial.looks_ahead) reached = std::min(reached, LastExactStep(context.handlers, from));
    steps.RunBatches();
    for (int left = kLookAheadBatches; trial.looks_ahead && !steps.has_arrived() && left > 0;
         --left) {
      steps.Migrate();
      steps.RunBatches();
    }
  });
  if (!failure) return reached;
  return absl::FailedPreconditionError(
      absl::StrCat("the migration to version ", run.version(), " failed: ", failure->ToString()));
}

UpgradeState ReadUpgradeState(const Rows& own, Handlers handlers, uint32_t version) {
  UpgradeState state{version, UpgradePause::Read(own)};
  state.awaited = MigrationBefore(own, handlers, version + 1).value_or("");
  state.has_stopped = std::ranges::any_of(UnfinishedBackfills(own), [](const auto& one) {
    return !IndexOfBackfill(one.first) && !one.second.error.empty();
  });
  return state;
}

absl::Status AwaitedMigrationError(const UpgradeState& state) {
  return absl::FailedPreconditionError(
      state.awaited + " has not ended; see `lockstep service migrations`, and try again then");
}

}  // namespace lockstep::service
