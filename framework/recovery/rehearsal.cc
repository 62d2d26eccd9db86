#include "framework/recovery/rehearsal.h"

#include <functional>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/machine/changing_program.h"
#include "framework/machine/migration.h"
#include "framework/members/agreement.h"
#include "framework/node/backup/seed.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/offline_context.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/crash_report.h"

namespace lockstep::replica {
namespace {

// The crash ends the check, so there is nothing to record.
class RehearsalWitness final : public CrashWitness {
 public:
  explicit RehearsalWitness(const machine::ChangingProgram* program) : program_(program) {}

  void OnCrash(const raft::Entry* /*entry*/, CrashCause /*cause*/) override {}
  const char* subject() const override { return "Not safe to deploy: the migration"; }
  std::string Describe() const override {
    return program_ != nullptr ? program_->DescribeRunningRow() : "";
  }

 private:
  const machine::ChangingProgram* const program_;
};

class Rehearsal final {
 public:
  Rehearsal(Fiber& fiber, GroupId group, machine::GroupStore& rows, machine::StateMachine& machine)
      : fiber_(fiber),
        group_(group),
        rows_(rows),
        machine_(machine),
        program_(dynamic_cast<machine::ChangingProgram*>(&machine)) {}

  absl::StatusOr<Rehearsed> Run() {
    ASSIGN_OR_RETURN(entry_, ReadApplied(fiber_, rows_));
    ASSIGN_OR_RETURN(version_, machine::ReadMachineVersion(fiber_, *rows_.Snapshot()));
    RETURN_IF_ERROR(CheckMachineSupports(machine_, group_, version_));
    RETURN_IF_ERROR(machine_.Load(fiber_, *rows_.Snapshot()));
    Rehearsed rehearsed{version_, {}, {}};
    if (program_ != nullptr) {
      ASSIGN_OR_RETURN(rehearsed.unused_code, program_->FindUnusedCode(fiber_, *rows_.Snapshot()));
      Agreement agreement;
      RETURN_IF_ERROR(agreement.Load(fiber_, *rows_.Snapshot()));
      rehearsed.blind_spots = program_->DescribeBlindSpots(agreement.version());
    }
    while (version_ < machine_.HighestMachineVersion()) {
      // The next version may correct a migration that has stopped.
      const absl::Status finished = FinishMigrations();
      if (const absl::Status raised = RaiseVersion(); !raised.ok())
        return finished.ok() ? raised : finished;
    }
    RETURN_IF_ERROR(FinishMigrations());
    // A member that restarts after the upgrade must accept the state too.
    RETURN_IF_ERROR(machine_.Load(fiber_, *rows_.Snapshot()));
    if (program_ != nullptr) RETURN_IF_ERROR(program_->CheckRows(fiber_, *rows_.Snapshot()));
    const absl::Status holds = machine_.CheckInvariants(fiber_, *rows_.Snapshot());
    // Invariants are written for simulations, and may scan more than fits into memory.
    if (absl::IsResourceExhausted(holds)) {
      rehearsed.blind_spots.emplace_back(
          "CheckInvariants was skipped, because it needs too much memory");
    } else if (!holds.ok()) {
      return absl::FailedPreconditionError(
          absl::StrCat("CheckInvariants fails: ", holds.message()));
    }
    return rehearsed;
  }

 private:
  absl::Status FinishMigrations() {
    if (program_ == nullptr) return absl::OkStatus();
    return program_->FinishMigrations(fiber_, rows_, std::bind_front(&Rehearsal::Apply, this));
  }

  absl::StatusOr<std::string> Apply(std::string_view command) {
    ++entry_.index;
    auto transaction = rows_.Begin();
    OfflineContext context(*transaction, entry_, version_);
    const CrashReport report(fiber_, group_, witness_);
    ASSIGN_OR_RETURN(std::string result, machine_.Apply(fiber_, command, context));
    RETURN_IF_ERROR(CommitWaiting(fiber_, rows_, std::move(transaction)));
    return result;
  }

  absl::Status RaiseVersion() {
    ++entry_.index;
    ++version_;
    auto transaction = rows_.Begin();
    transaction->Put(machine::Column::kSystem, machine::kMachineVersionKey,
                     EncodeVersion(version_));
    OfflineContext context(*transaction, entry_, version_);
    const CrashReport report(fiber_, group_, witness_);
    const absl::Status migrated = machine_.MigrateToMachineVersion(fiber_, version_, context);
    if (migrated.ok()) return CommitWaiting(fiber_, rows_, std::move(transaction));
    if (program_ != nullptr && machine::IsRefusedMigration(migrated))
      return absl::FailedPreconditionError(program_->DescribeRefusedMigration());
    return {migrated.code(),
            absl::StrCat("the migration to version ", version_, " fails: ", migrated.message())};
  }

  Fiber& fiber_;
  const GroupId group_;
  machine::GroupStore& rows_;
  machine::StateMachine& machine_;
  machine::ChangingProgram* const program_;  // null: a plain state machine
  RehearsalWitness witness_{program_};
  raft::SnapshotMeta entry_;
  uint32_t version_ = 0;
};

}  // namespace

absl::StatusOr<Rehearsed> RehearseDeploy(Fiber& fiber, GroupId group, machine::GroupStore& rows,
                                         machine::StateMachine& machine) {
  absl::StatusOr<Rehearsed> rehearsed;
  const auto thrown =
      ExceptionOf([&] { rehearsed = Rehearsal(fiber, group, rows, machine).Run(); });
  return thrown ? absl::InternalError("the program threw " + *thrown) : rehearsed;
}

}  // namespace lockstep::replica
