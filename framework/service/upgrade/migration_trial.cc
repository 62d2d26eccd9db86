#include "framework/service/upgrade/migration_trial.h"

#include <algorithm>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/service/command_runner.h"
#include "framework/service/service_format.h"
#include "framework/service/upgrade/scratch_store.h"

namespace lockstep::service {
namespace {

// Higher than that of any command, so a key made of it is unused.
constexpr uint64_t kTrialIndex = uint64_t{1} << 62;

// The entry that raises the version, applied by the replica's own code to a scratch copy.
class TrialEntry final : private machine::ApplyContext {
 public:
  TrialEntry(const machine::StoreView& view, const RunContext& context, const MigrationTrial& trial,
             uint32_t version)
      : store_(view),
        context_{context.handlers, context.slot, context.scan_bytes_max},
        protocol_(trial.protocol),
        version_(version),
        time_{trial.time_ns} {}

  uint32_t machine_version() const override { return version_; }

  void Pause(const UpgradePause& pause) {
    store_.Put(machine::Column::kIndex, kUpgradePauseKey, Encoded(pause));
    index_ = pause.index;
    time_ = WallTime{pause.time_ns};
  }

  // As Applier::RaiseMachineVersion. It stops without an error before a step that has to wait.
  absl::Status RaiseTo(Fiber& fiber, uint32_t target) {
    const Handlers handlers = context_.handlers;
    const Rows own(fiber, store_);
    while (version_ < target) {
      if (!commands_.Migrate(fiber, ++version_, *this)) {
        if (!MigrationBefore(own, handlers, version_))
          return Failure(commands_.last_failure().error);
        --version_;
        break;
      }
      const bool has_new_hook = handlers.FirstStart(version_) != handlers.FirstStart(version_ - 1);
      if (has_new_hook && !own.Get(kStartedKey)) return Failure(commands_.last_failure().error);
    }
    return absl::OkStatus();
  }

  // Also repeats the batch at which a migration has stopped during RaiseTo.
  absl::Status TryNextBatches(Fiber& fiber, const std::set<std::string>& left_out) {
    HandlerRun::Position position{version_, index_, time_};
    position.UseProtocol(protocol_);
    HandlerRun run(fiber, store_, context_, RunKind::kMigration, position);
    const auto failure = run.Try([&] {
      for (const auto& [id, state] : UnfinishedBackfills(run.own_rows())) {
        if (!left_out.contains(id)) run.RunBackfillBatch(id, state);
      }
    });
    return failure ? Failure(failure->ToString()) : absl::OkStatus();
  }

 private:
  machine::StoreTransaction& store() override { return store_; }
  uint64_t index() const override { return index_; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return time_; }
  void Publish(std::string /*event*/) override {}
  uint32_t protocol_version() const override { return protocol_; }

  absl::Status Failure(const std::string& cause) const {
    return absl::FailedPreconditionError(
        absl::StrCat("the migration to version ", version_, " failed: ", cause));
  }

  ScratchStore store_;
  RunContext context_;
  HandlerOutput output_;
  CommandRunner commands_{context_, output_};
  const uint32_t protocol_;
  uint32_t version_;
  uint64_t index_ = kTrialIndex;
  WallTime time_;
};

// An index that has stopped must not keep out the version that drops or repairs it.
std::set<std::string> StoppedIndexes(const Rows& own) {
  std::set<std::string> stopped;
  for (const auto& [id, state] : UnfinishedBackfills(own)) {
    if (IndexOfBackfill(id) && !state.error.empty()) stopped.insert(id);
  }
  return stopped;
}

}  // namespace

absl::StatusOr<uint32_t> TryMigrations(Fiber& fiber, const machine::StoreView& view,
                                       const RunContext& context, const MigrationTrial& trial) {
  const absl::StatusOr<uint32_t> stored = machine::ReadMachineVersion(fiber, view);
  // A returned error would be the group's vote, which it repeats to the coordinator's next try.
  if (!stored.ok()) throw StoreFailed{stored.status()};  // lint: allow(throw) see StoreFailed
  const uint32_t from = *stored;
  const Rows own(fiber, view);
  TrialEntry entry(view, context, trial, from);
  if (trial.attempt != 0) {
    const UpgradePause pause = UpgradePause::Read(own);
    if (pause.attempt != trial.attempt) return absl::AbortedError("the pause ran out of time");
    entry.Pause(pause);
  } else if (trial.assumes_pause) {
    entry.Pause({.attempt = 1, .index = kTrialIndex, .time_ns = trial.time_ns});
  }
  RETURN_IF_ERROR(entry.RaiseTo(fiber, std::min(trial.version, context.handlers.version())));
  if (entry.machine_version() > from)
    RETURN_IF_ERROR(entry.TryNextBatches(fiber, StoppedIndexes(own)));
  return entry.machine_version();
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
