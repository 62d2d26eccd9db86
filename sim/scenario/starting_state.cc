#include "sim/scenario/starting_state.h"

#include <algorithm>
#include <fstream>
#include <optional>
#include <sstream>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "framework/backups/sealed_snapshot.h"
#include "framework/backups/transfer.h"
#include "framework/base/status_macros.h"
#include "framework/machine/forwarding.h"
#include "framework/machine/program_notes.h"
#include "framework/recovery/loaded_backup.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/rehearsal.h"
#include "framework/recovery/restore.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_map.h"
#include "lockstep/service.h"
#include "sim/cluster/recovery_drill.h"
#include "sim/scenario/scenario_workload.h"
#include "sim/scenario/service_model.h"

namespace lockstep::sim {
namespace {

using machine::Column;

constexpr char kLoadedKey[] = "simulation.loaded";

absl::StatusOr<std::string> ReadWholeFile(const std::string& path) {
  std::ostringstream bytes;
  if (bytes << std::ifstream(path, std::ios::binary).rdbuf()) return std::move(bytes).str();
  return absl::NotFoundError(absl::StrCat("the file ", path, " is missing, empty or unreadable"));
}

class BytesInMemory final : public runtime::ByteSource {
 public:
  explicit BytesInMemory(std::string bytes) : bytes_(std::move(bytes)) {}

  absl::Status Read(Fiber& /*fiber*/, uint64_t offset, absl::Span<char> into) override {
    bytes_.copy(into.data(), into.size(), offset);
    return absl::OkStatus();
  }
  uint64_t size() const override { return bytes_.size(); }

 private:
  const std::string bytes_;
};

absl::Status CopyGroup(Fiber& fiber, const machine::StoreView& view, bool is_typed,
                       StartingState::Group& group) {
  for (const Column column :
       {Column::kSystem, Column::kPrimary, Column::kHistory, Column::kIndex}) {
    ASSIGN_OR_RETURN(std::vector<machine::Row> rows, view.ReadRows(fiber, column, "", SIZE_MAX));
    for (machine::Row& row : rows) {
      if (column == Column::kSystem && !row.key.starts_with(machine::kProgramNotes)) continue;
      const bool is_own = is_typed && column == Column::kIndex;
      // These two describe the old members.
      if (is_own && (row.key == service::kSlotMapKey || row.key == service::kScanLimitKey))
        continue;
      if (is_own && row.key == service::kLastMessageKey)
        group.last_message = base::ReadBigEndian(row.value);
      group.rows.push_back(
          {static_cast<uint8_t>(column), std::move(row.key), std::move(row.value)});
    }
  }
  return absl::OkStatus();
}

absl::Status ReadGroups(Fiber& fiber, runtime::Environment& environment,
                        replica::BackupReader& backup, const NodeService& service,
                        const NodeService& next, StartingState& state) {
  replica::NodeOptions options = OptionsOf(service);
  options.backup.service = service.name();
  RETURN_IF_ERROR(replica::CheckCanRestore(environment, options, backup.manifest()));
  replica::LoadedBackup loaded;
  RETURN_IF_ERROR(loaded.Load(fiber, backup));
  for (auto& [id, group] : loaded.groups()) {
    const auto spec = group.hosted ? service::SlotSpec::Of(*group.hosted) : std::nullopt;
    if (!spec && id != options.group) continue;
    ASSIGN_OR_RETURN(const auto machine, loaded.MakeMachine(environment, options, id));
    RETURN_IF_ERROR(replica::ApplyLogTail(fiber, environment, id, *group.rows, *machine,
                                          std::move(group.tail)));
    const auto view = group.rows->Snapshot();
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, *view));
    if (version > machine->HighestMachineVersion())
      return absl::FailedPreconditionError(
          absl::StrCat("it has version ", version, ", which the service lacks"));
    if (state.version != 0 && state.version != version)
      return absl::FailedPreconditionError(
          "its slots are in the middle of an upgrade; take another backup");
    state.version = version;
    RETURN_IF_ERROR(machine->Load(fiber, *view));
    ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, replica::ReadApplied(fiber, *group.rows));
    state.time = std::max(state.time, WallTime{applied.timestamp_ns});
    StartingState::Group& copy = state.groups[spec ? spec->slot : 0];
    copy.last_index = applied.index.value();
    RETURN_IF_ERROR(CopyGroup(fiber, *view, TypedHandlersOf(service).has_value(), copy));
    ASSIGN_OR_RETURN(const auto deployed, loaded.MakeMachine(environment, OptionsOf(next), id));
    RETURN_IF_ERROR(replica::RehearseDeploy(fiber, id, *group.rows, *deployed).status());
  }
  const auto handlers = TypedHandlersOf(service);
  if (state.groups.size() == 1 + (handlers ? handlers->slots().count : 0)) return absl::OkStatus();
  return absl::FailedPreconditionError("it lacks some slots; take it from a running cluster");
}

absl::Status ReadState(const std::string& backup_file, const std::string& key_file,
                       const NodeService& service, const NodeService& next, StartingState& state) {
  ASSIGN_OR_RETURN(std::string bytes, ReadWholeFile(backup_file));
  backups::Key key;
  if (!key_file.empty()) {
    ASSIGN_OR_RETURN(const std::string text, ReadWholeFile(key_file));
    ASSIGN_OR_RETURN(key, backups::ParseSnapshotKey(text));
  }
  // The readers need a node's devices.
  World world(1, CalmProfile());
  SimNetwork network(world);
  SimNode node(
      world, network,
      {.id = NodeId(1), .host = "n1", .stack_bytes = OptionsOf(service).fiber_stack_bytes});
  const auto read = [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
    ASSIGN_OR_RETURN(replica::BackupReader backup,
                     backups::ReadBackup(fiber, std::make_shared<BytesInMemory>(std::move(bytes)),
                                         backup_file, key));
    return ReadGroups(fiber, environment, backup, service, next, state);
  };
  return RunUntilCrash(node, 0, false, read).value_or(absl::OkStatus());
}

class StartingMachine final : public machine::ForwardingMachine {
 public:
  StartingMachine(std::unique_ptr<machine::StateMachine> machine, const StartingState::Group& group,
                  uint32_t version)
      : ForwardingMachine(std::move(machine)), group_(group), version_(version) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& entry) override {
    RETURN_IF_ERROR(WriteRowsOnce(fiber, entry.store()));
    return ForwardingMachine::Apply(fiber, command, entry);
  }

  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& entry) override {
    // The backup has passed the earlier ones.
    if (version <= version_) return absl::OkStatus();
    RETURN_IF_ERROR(WriteRowsOnce(fiber, entry.store()));
    return ForwardingMachine::MigrateToMachineVersion(fiber, version, entry);
  }

  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override {
    ASSIGN_OR_RETURN(const auto mark, view.Get(fiber, Column::kSystem, kLoadedKey));
    return mark ? ForwardingMachine::CheckInvariants(fiber, view) : absl::OkStatus();
  }

 private:
  // The machine is told to load them while the store still shows the version of the backup.
  absl::Status WriteRowsOnce(Fiber& fiber, machine::StoreTransaction& store) {
    ASSIGN_OR_RETURN(const auto mark, store.Get(fiber, Column::kSystem, kLoadedKey));
    if (mark) return absl::OkStatus();
    store.Put(Column::kSystem, kLoadedKey, "");
    for (const wire::SnapshotRow& row : group_.rows)
      store.Put(Column{row.column}, row.key, row.value);
    ASSIGN_OR_RETURN(const auto current,
                     store.Get(fiber, Column::kSystem, machine::kMachineVersionKey));
    if (current) store.Put(Column::kSystem, machine::kMachineVersionKey, absl::StrCat(version_));
    RETURN_IF_ERROR(Load(fiber, store));
    if (current) store.Put(Column::kSystem, machine::kMachineVersionKey, *current);
    return absl::OkStatus();
  }

  const StartingState::Group& group_;
  const uint32_t version_;
};

}  // namespace

std::shared_ptr<const StartingState> StartingState::Read(const std::string& backup_file,
                                                         const std::string& key_file,
                                                         const NodeService& service,
                                                         const NodeService& next) {
  auto state = std::make_shared<StartingState>();
  const absl::Status read = ReadState(backup_file, key_file, service, next, *state);
  if (read.ok()) return state;
  *state = StartingState();
  state->status = {read.code(),
                   absl::StrCat("the simulation cannot start from the backup: ", read.message())};
  return state;
}

std::unique_ptr<machine::StateMachine> StartWith(const StartingState& state, uint32_t slot,
                                                 std::unique_ptr<machine::StateMachine> machine) {
  return std::make_unique<StartingMachine>(std::move(machine), state.groups.at(slot),
                                           state.version);
}

}  // namespace lockstep::sim
