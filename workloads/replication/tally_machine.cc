#include "workloads/replication/tally_machine.h"

#include <algorithm>
#include <stdexcept>

#include "framework/base/status_macros.h"
#include "framework/machine/migration.h"

namespace lockstep::replication {
namespace {

using machine::Column;

constexpr char kCountKey[] = "#";
constexpr char kMigratedKey[] = "+";

std::string TallyResult(std::string_view command, uint64_t count) {
  return absl::StrCat(std::string(command), "#", count);
}

class TallyMachine final : public machine::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    fiber.Yield();
    machine::StoreTransaction& rows = context.store();
    if (command[0] == kDeleteFromCommand) {
      rows.DeleteRange(Column::kPrimary, command.substr(1, 1), "z");
    } else {
      rows.Put(Column::kPrimary, command.substr(1, 1), command.substr(2));
    }
    if (command[0] == kThrowingCommand)
      throw std::runtime_error("as ordered");  // lint: allow(throw) as a user's code may
    rows.Put(Column::kPrimary, kCountKey, absl::StrCat(++count_));
    // The model lacks this row, but replicas must agree on it.
    rows.Put(Column::kHistory, "settled", absl::StrCat(context.settled_time().ns));
    context.Publish(TallyResult(command, count_));
    return TallyResult(command, count_);
  }
  absl::StatusOr<std::string> Query(Fiber&, std::string_view, const machine::StoreView&) override {
    throw std::runtime_error("no queries");  // lint: allow(throw) as a user's code may
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, kCountKey));
    return absl::SimpleAtoi(row.value_or("0"), &count_) ? absl::OkStatus()
                                                        : absl::DataLossError("a malformed count");
  }
  uint32_t HighestMachineVersion() const override { return 2; }
  uint32_t MachineVersionNeeded(std::string_view command) const override {
    return command.starts_with(kVersion2Command) ? 2 : 1;
  }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t,
                                       machine::ApplyContext& context) override {
    ASSIGN_OR_RETURN(const auto obstacle, context.store().Get(fiber, Column::kPrimary, "e"));
    if (obstacle) return machine::RefuseMigration();
    context.store().Put(Column::kPrimary, kMigratedKey, absl::StrCat(count_));
    return absl::OkStatus();
  }
  std::optional<std::string> PredictResult(std::string_view command,
                                           const machine::Backlog& backlog) override {
    if (backlog.result) return std::string(*backlog.result);
    const auto throws = [](std::string_view one) { return one.starts_with(kThrowingCommand); };
    if (throws(command) || std::ranges::any_of(backlog.commands, throws)) return std::nullopt;
    return TallyResult(command, count_ + backlog.commands.size() + 1);
  }

 private:
  uint64_t count_ = 0;
};

}  // namespace

std::unique_ptr<machine::StateMachine> MakeTallyMachine() {
  return std::make_unique<TallyMachine>();
}

std::string DrawTallyCommand(Trial& trial) {
  constexpr std::array kKinds = {kPutCommand, kPutCommand,        kPutCommand,
                                 kPutCommand, kDeleteFromCommand, kVersion2Command};
  std::string command(1, trial.OneOf(kKinds));
  command += static_cast<char>('a' + trial.Below(5));
  return command.append(trial.Below(trial.OneIn(8) ? 600 : 8), 'v');
}

absl::StatusOr<Table> ReadTable(Fiber& fiber, const machine::StoreView& view, Column column) {
  Table table;
  const auto row = view.NewIterator(column);
  for (row->Seek(fiber, ""); row->Valid(); row->Next(fiber))
    table.emplace(row->key(), row->value());
  RETURN_IF_ERROR(row->status());
  return table;
}

std::string TallyModel::Apply(const std::string& command) {
  const std::string key = command.substr(1, 1);
  rows[key] = command.substr(2);
  if (command[0] == kDeleteFromCommand) rows.erase(rows.find(key), rows.end());
  rows[kCountKey] = absl::StrCat(++count);
  return TallyResult(command, count);
}

void TallyModel::Migrate() {
  if (version == 2 || !CanMigrate()) return;
  version = 2;
  rows[kMigratedKey] = absl::StrCat(count);
}

}  // namespace lockstep::replication
