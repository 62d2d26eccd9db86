// Restores and rehearsals on a store in memory. Each is repeated with a failure at every call of
// the store. It must then report that failure, or leave the rows that a plain model has.
#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/base/status_macros.h"
#include "framework/machine/changing_program.h"
#include "framework/members/agreement.h"
#include "framework/members/envelope.h"
#include "framework/members/keys.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/force_new_cluster.h"
#include "framework/recovery/kept_files.h"
#include "framework/recovery/loaded_backup.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/offline_context.h"
#include "framework/recovery/recording_context.h"
#include "framework/recovery/rehearsal.h"
#include "framework/recovery/restore.h"
#include "framework/replica/entry_decision.h"
#include "framework/replica/row_segments.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "lockstep/module.h"
#include "sim/cluster/exemptions.h"
#include "sim/failing_disk.h"
#include "workloads/replication/failing_store.h"
#include "workloads/replication/tally_machine.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using absl::StatusCode;
using machine::Column;
using machine::StoreView;

constexpr uint64_t kOfflineSteps = 8;
constexpr GroupId kMainGroup(1);
// No drawn command has this key.
constexpr char kFinishedKey[] = "f";
constexpr char kFinishingCommand[] = "pfdone";

// One call, which runs again until no call of its store is left to fail.
class FailureSweep final {
 public:
  FailureSweep(Trial& trial, const char* what, StatusCode code)
      : trial_(trial), what_(what), code_(code) {}

  bool HasNextRound() const { return was_injected_ && !trial_.has_failed(); }
  // It fails only during Run.
  std::unique_ptr<machine::OrderedStore> MakeStore() {
    return WithFailure(std::make_unique<store::MemoryStore>(), calls_);
  }
  // Judges the status, and returns whether the call has succeeded.
  bool Run(absl::FunctionRef<absl::Status()> call) {
    calls_.good_calls = good_calls_++;
    const absl::Status status = call();
    was_injected_ = std::exchange(calls_, {}).has_failed();
    // A rehearsal that cannot raise the version reports the migration that has stopped before.
    const bool is_explained = absl::IsUnavailable(status) || absl::IsAborted(status);
    if (sim::Exempts(was_injected_ && is_explained, {"exemption.injected_failure"})) return false;
    return trial_.ExpectCode(status, code_, what_) && status.ok();
  }

 private:
  Trial& trial_;
  const char* const what_;
  const StatusCode code_;
  Countdown calls_;
  int64_t good_calls_ = 0;
  bool was_injected_ = true;
};

TallyModel DrawTallyModel(Trial& trial) {
  TallyModel model;
  for (uint64_t count = trial.Below(5); count > 0; --count) model.Apply(DrawTallyCommand(trial));
  return model;
}

enum class Flaw : uint8_t {
  kNone,
  kMigrationThrows,
  kBrokenInvariant,
  kLargeInvariant,
  // Only a DeployedProgram has these.
  kStops,
  kStopsUntilUpgrade,
  kUnreadableRow,
};

// A TallyMachine whose queries return a row.
class PlainProgram : public machine::StateMachine {
 public:
  explicit PlainProgram(Flaw flaw = Flaw::kNone) : flaw_(flaw) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    return tally_->Apply(fiber, command, context);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view key,
                                    const StoreView& view) override {
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, key));
    return row.value_or("");
  }
  absl::Status Load(Fiber& fiber, const StoreView& view) override {
    return tally_->Load(fiber, view);
  }
  uint32_t HighestMachineVersion() const override { return tally_->HighestMachineVersion(); }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    if (flaw_ == Flaw::kMigrationThrows)
      return Apply(fiber, std::string{kThrowingCommand, 'a'}, context).status();
    return tally_->MigrateToMachineVersion(fiber, version, context);
  }
  absl::Status CheckInvariants(Fiber&, const StoreView&) override {
    if (flaw_ == Flaw::kLargeInvariant) return absl::ResourceExhaustedError("too many rows");
    return flaw_ == Flaw::kBrokenInvariant ? absl::InternalError("broken") : absl::OkStatus();
  }

 protected:
  Flaw flaw() const { return flaw_; }

 private:
  const Flaw flaw_;
  const std::unique_ptr<machine::StateMachine> tally_ = MakeTallyMachine();
};

// Its long migration is one kFinishingCommand.
class DeployedProgram final : public PlainProgram, public machine::ChangingProgram {
 public:
  using PlainProgram::PlainProgram;

  std::string WriteManifest() const override { return {}; }
  absl::StatusOr<std::vector<std::string>> CheckManifest(std::string_view) const override {
    return std::vector<std::string>();
  }
  absl::Status CheckLoggedCommand(std::string_view) const override { return absl::OkStatus(); }
  std::vector<std::string> DescribeBlindSpots(uint32_t) const override { return {"a blind spot"}; }
  std::string DescribeGroup() const override { return "the group"; }
  std::string DescribeRefusedMigration() const override { return "a row is in the way"; }
  std::string DescribeRunningRow() const override { return {}; }

  absl::Status FinishMigrations(Fiber& fiber, machine::GroupStore& rows,
                                ApplyCommand apply) override {
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, *rows.Snapshot()));
    if (flaw() == Flaw::kStops || (flaw() == Flaw::kStopsUntilUpgrade && version == 1))
      return absl::AbortedError("it has stopped");
    return apply(kFinishingCommand).status();
  }
  absl::Status CheckRows(Fiber&, const StoreView&) override {
    return flaw() == Flaw::kUnreadableRow ? absl::DataLossError("unreadable") : absl::OkStatus();
  }
  absl::StatusOr<std::vector<std::string>> FindUnusedCode(Fiber& fiber,
                                                          const StoreView& view) override {
    RETURN_IF_ERROR(Query(fiber, kFinishedKey, view).status());
    return std::vector<std::string>{"unused"};
  }
};

class RehearsalStep final {
 public:
  RehearsalStep(Trial& trial, Fiber& fiber) : trial_(trial), fiber_(fiber) {
    model_.version = static_cast<uint32_t>(trial.OneIn(2) ? 1 : 1 + trial.Below(3));
  }

  void Run() {
    for (FailureSweep sweep(trial_, "a rehearsal", ExpectedCode()); sweep.HasNextRound();) {
      const auto store = sweep.MakeStore();
      const auto rows = store->Group(kMainGroup);
      auto transaction = rows->Begin();
      for (const auto& [key, value] : model_.rows) transaction->Put(Column::kPrimary, key, value);
      transaction->Put(Column::kSystem, machine::kMachineVersionKey,
                       replica::EncodeVersion(model_.version));
      CHECK_OK(rows->Commit(fiber_, std::move(transaction)));
      const std::unique_ptr<PlainProgram> program = is_deployed_
                                                        ? std::make_unique<DeployedProgram>(flaw_)
                                                        : std::make_unique<PlainProgram>(flaw_);
      absl::StatusOr<replica::Rehearsed> rehearsed;
      const auto rehearse = [&] {
        rehearsed = replica::RehearseDeploy(fiber_, kMainGroup, *rows, *program);
        return rehearsed.status();
      };
      if (sweep.Run(rehearse)) Judge(*rehearsed, *rows->Snapshot());
    }
  }

 private:
  StatusCode ExpectedCode() const {
    if (model_.version > 2) return StatusCode::kFailedPrecondition;
    if (model_.version == 1 && flaw_ == Flaw::kMigrationThrows) return StatusCode::kInternal;
    const bool is_refused = model_.version == 1 && !model_.CanMigrate();
    if (flaw_ == Flaw::kStops || (flaw_ == Flaw::kStopsUntilUpgrade && is_refused))
      return StatusCode::kAborted;
    if (is_refused || flaw_ == Flaw::kBrokenInvariant) return StatusCode::kFailedPrecondition;
    return flaw_ == Flaw::kUnreadableRow ? StatusCode::kDataLoss : StatusCode::kOk;
  }

  void Judge(const replica::Rehearsed& rehearsed, const StoreView& view) {
    const size_t notes = is_deployed_ ? 1 : 0;
    trial_.Expect(rehearsed.first_version == model_.version, "a rehearsal names a wrong version");
    trial_.Expect(rehearsed.unused_code.size() == notes, "a rehearsal omits unused code");
    trial_.Expect(rehearsed.blind_spots.size() == notes + (flaw_ == Flaw::kLargeInvariant ? 1 : 0),
                  "a rehearsal has the wrong blind spots");
    trial_.Expect(machine::ReadMachineVersion(fiber_, view).value() == 2,
                  "a rehearsal stops short of the program's version");
    TallyModel expected = model_;
    expected.Migrate();
    if (is_deployed_) expected.Apply(kFinishingCommand);
    // The values include counts, which depend on the version at which the long migration has run.
    const Table rows = ReadTable(fiber_, view).value();
    trial_.Expect(std::ranges::equal(rows, expected.rows, {}, &Table::value_type::first,
                                     &Table::value_type::first),
                  "a rehearsal leaves the wrong rows");
  }

  Trial& trial_;
  Fiber& fiber_;
  TallyModel model_ = DrawTallyModel(trial_);
  const bool is_deployed_ = trial_.OneIn(2);
  const Flaw flaw_ = static_cast<Flaw>(trial_.Below(
      1 + static_cast<uint64_t>(is_deployed_ ? Flaw::kUnreadableRow : Flaw::kLargeInvariant)));
};

raft::Entry EntryWith(raft::Index index, replica::EnvelopeKind kind, const std::string& command) {
  return {raft::Term(1),
          index,
          raft::EntryKind::kCommand,
          0,
          std::make_shared<const std::string>(
              replica::EncodeEnvelope({kind, SessionId(0), RequestNumber(1), {}, {}, command})),
          nullptr};
}

wire::SnapshotRow SystemRow(std::string_view key, std::string value) {
  return {static_cast<uint8_t>(Column::kSystem), std::string(key), std::move(value)};
}

absl::StatusOr<replica::HostedService> DescribeHosted(const replica::HostedGroup& group,
                                                      runtime::Environment&) {
  if (group.spec == "unknown") return absl::UnimplementedError("an unknown kind of group");
  replica::HostedService service{std::make_unique<PlainProgram>()};
  if (group.spec == "partition") service.clock = kMainGroup;
  return service;
}

// The service's hook lists other hosted groups than the backup has, and applies a command in each.
class RestoreStep final {
 public:
  RestoreStep(Trial& trial, Fiber& fiber, runtime::Environment& environment)
      : trial_(trial), fiber_(fiber), environment_(environment) {
    std::vector<replica::Member> members;
    for (uint64_t id = 1, last = 1 + trial.Below(2); id <= last; ++id) {
      const std::string name = absl::StrCat("n", id);
      members.push_back({NodeId(id), name, {name + ":2380"}, {}, false, {}});
    }
    manifest_.node = NodeId(1);
    manifest_.is_offline = true;
    manifest_.members = replica::InitialList(members);
    DrawOptions();
    DrawGroups();
    if (trial.OneIn(2)) DrawMistake();
  }

  void Run() {
    for (FailureSweep sweep(trial_, "a restore in memory", code_); sweep.HasNextRound();) {
      replica::ShardStores stores;
      stores.stores.push_back(sweep.MakeStore());
      reports_ = 0;
      const auto restore = [&] {
        return replica::PipeBackup(fiber_, std::bind_front(&RestoreStep::WriteBackup, this),
                                   std::bind_front(&RestoreStep::Restore, this, std::cref(stores)));
      };
      if (sweep.Run(restore)) Judge(*stores.stores[0]);
    }
  }

 private:
  void DrawOptions() {
    if (!trial_.OneIn(4)) options_.make_machine = [] { return std::make_unique<PlainProgram>(); };
    // The program may be too old to give a cluster of several members a random id.
    if (!options_.make_machine && manifest_.members.members.size() > 1) ++expected_reports_;
    options_.describe_hosted = DescribeHosted;
    options_.backup.finish_restore = std::bind_front(&RestoreStep::FinishRestore, this);
    const auto hooked = std::make_shared<ModuleSpec>();
    hooked->finish_restore = [](Fiber& fiber, const RestoredState& state) {
      state.rows.Put(Column::kIndex, "module", "done");
      return state.rows.Get(fiber, Column::kPrimary, kFinishedKey).status();
    };
    options_.modules = {std::make_shared<ModuleSpec>(), hooked};
  }

  void DrawGroups() {
    expected_[kMainGroup] = AddToBackup({kMainGroup, std::nullopt});
    uint64_t id = kMainGroup.value();
    for (const char* const spec : {"plain", "partition", "placed:"}) {
      const replica::HostedGroup hosted{GroupId(++id), {NodeId(1)}, spec};
      const bool is_in_backup = trial_.OneIn(2);
      const TallyModel model = is_in_backup ? AddToBackup({hosted.group, hosted}) : TallyModel();
      const bool is_listed = trial_.OneIn(2);
      if (is_listed) listed_.push_back(hosted);
      expected_[hosted.group] = is_listed ? model : TallyModel();
      const bool is_missed = is_listed && !is_in_backup && hosted.spec != "placed:";
      if (is_missed || (is_in_backup && !is_listed)) ++expected_reports_;
    }
    if (options_.make_machine) finished_.push_back(kMainGroup);
    // The backup is from before the program had this group.
    if (options_.make_machine && trial_.OneIn(3)) expected_[options_.more_groups.emplace_back(7)];
    for (const replica::HostedGroup& hosted : listed_) finished_.push_back(hosted.group);
    for (const GroupId group : finished_) expected_[group].Apply(kFinishingCommand);
  }

  TallyModel AddToBackup(const replica::BackupGroup& group) {
    manifest_.groups.push_back(group);
    replica::BackupChunk& chunk = chunks_.emplace_back(replica::BackupChunk{group.id});
    TallyModel model;
    raft::SnapshotMeta applied{raft::Index(0), raft::Term(1), {}};
    if (!trial_.OneIn(3)) {
      model = DrawTallyModel(trial_);
      applied.index = raft::Index(1 + model.count);
      chunk.rows.push_back(SystemRow(replica::kAppliedKey, wire::EncodeSnapshotMeta(applied)));
    }
    for (const auto& [key, value] : model.rows)
      chunk.rows.push_back({static_cast<uint8_t>(Column::kPrimary), key, value});
    for (uint64_t count = trial_.Below(3); count > 0; --count) {
      raft::Entry& noop = chunk.entries.emplace_back();
      noop.term = applied.term;
      noop.index = ++applied.index;
    }
    return model;
  }

  void DrawMistake() {
    const replica::HostedGroup unknown{GroupId(9), {NodeId(1)}, "unknown"};
    const uint64_t mistake = trial_.Below(7);
    code_ = StatusCode::kFailedPrecondition;
    if (mistake == 0) {
      listed_.push_back(unknown);
      code_ = StatusCode::kUnimplemented;
    } else if (mistake == 1) {
      AddToBackup({unknown.group, unknown});
      code_ = StatusCode::kUnimplemented;
    } else if (mistake == 2) {
      AddToBackup({unknown.group, unknown});
      options_.describe_hosted = nullptr;
    } else if (mistake == 3) {
      chunks_[0] = {
          kMainGroup, {}, {EntryWith(raft::Index(1), replica::EnvelopeKind::kCommand, "")}};
      code_ = StatusCode::kDataLoss;
    } else if (mistake == 4) {
      options_.more_groups = {kMainGroup};
      code_ = StatusCode::kInvalidArgument;
    } else if (mistake == 5 && options_.make_machine) {
      chunks_[0].rows.push_back(SystemRow(machine::kMachineVersionKey, replica::EncodeVersion(3)));
    } else {
      chunks_[0].rows.push_back(
          SystemRow(replica::kAgreedKey, replica::EncodeVersion(wire::kProtocolVersion + 1)));
    }
  }

  absl::Status WriteBackup(Fiber& fiber, const replica::BackupOutput& output) const {
    replica::BackupWriter writer(output);
    RETURN_IF_ERROR(writer.Begin(fiber, manifest_));
    for (const replica::BackupChunk& chunk : chunks_)
      RETURN_IF_ERROR(writer.Add(fiber, replica::EncodeBackupChunk(chunk)));
    return writer.Finish(fiber);
  }

  absl::Status Restore(const replica::ShardStores& stores, replica::BackupReader& backup) {
    RETURN_IF_ERROR(replica::CheckCanRestore(environment_, options_, backup.manifest()));
    const replica::RecoveryReport report = [this](const std::string&) { ++reports_; };
    const replica::RestoredGroups::Parts parts{environment_, options_,          stores, backup,
                                               ClusterId(8), manifest_.members, report};
    ASSIGN_OR_RETURN(const auto seeds, replica::RestoredGroups::Restore(fiber_, parts));
    trial_.Expect(seeds.size() == 1 + options_.more_groups.size() + listed_.size(),
                  "a restore has the wrong groups");
    return absl::OkStatus();
  }

  absl::Status FinishRestore(Fiber& fiber, replica::RestoredGroups& groups) {
    RETURN_IF_ERROR(groups.SetHostedGroups(fiber, listed_));
    // The second call must change and report nothing.
    RETURN_IF_ERROR(groups.SetHostedGroups(fiber, listed_));
    for (const GroupId group : finished_) {
      RETURN_IF_ERROR(groups.Apply(fiber, group, kFinishingCommand).status());
      ASSIGN_OR_RETURN(const std::string row, groups.Query(fiber, group, kFinishedKey));
      trial_.Expect(row == "done", "a hook's query misses its command");
    }
    ASSIGN_OR_RETURN(const std::set<NodeId> holders,
                     replica::MembersWithCopy(fiber, groups, kMainGroup));
    trial_.Expect(holders == std::set{manifest_.node}, "a copy is from the wrong member");
    return absl::OkStatus();
  }

  void Judge(machine::OrderedStore& store) {
    trial_.Expect(reports_ == expected_reports_, "a restore makes ", reports_, " reports, not ",
                  expected_reports_);
    for (const auto& [group, model] : expected_) {
      const auto rows = replica::OpenGroupRows(fiber_, store, group).value();
      trial_.Expect(ReadTable(fiber_, *rows->Snapshot()).value() == model.rows,
                    "a restored group has the wrong rows");
      trial_.Expect(ReadTable(fiber_, *rows->Snapshot(), Column::kIndex)->contains("module") ==
                        (group == kMainGroup),
                    "a module's hook has not changed just the first group");
    }
  }

  Trial& trial_;
  Fiber& fiber_;
  runtime::Environment& environment_;
  replica::NodeOptions options_;
  replica::BackupManifest manifest_;
  std::vector<replica::BackupChunk> chunks_;  // one for each group of the manifest
  std::vector<replica::HostedGroup> listed_;
  std::vector<GroupId> finished_;  // those in which the hook applies kFinishingCommand
  std::map<GroupId, TallyModel> expected_;
  StatusCode code_ = StatusCode::kOk;
  size_t expected_reports_ = 0;
  size_t reports_ = 0;
};

// Two members' backups of a plain and a hosted group. The result has the newer copy of each.
class CombineStep final {
 public:
  CombineStep(Trial& trial, Fiber& fiber, runtime::Environment& environment)
      : trial_(trial), fiber_(fiber), environment_(environment) {}

  void Run() {
    const std::vector<replica::BackupSource> sources = {SourceOf(1), SourceOf(2)};
    replica::LoadedBackup loaded;
    const absl::Status status = replica::CombineBackups(
        fiber_, sources,
        [&](replica::BackupReader& backup) { return loaded.Load(fiber_, backup); });
    if (mistake_ < kNone) {
      trial_.Expect(!status.ok(), "backups with mistake ", mistake_, " are combined");
      return;
    }
    if (!trial_.ExpectOk(status, "combining backups")) return;
    trial_.Expect(loaded.manifest().members.version == 2, "the older list of members is restored");
    replica::NodeOptions options;
    options.make_machine = MakeTallyMachine;
    if (trial_.OneIn(2)) options.describe_hosted = DescribeHosted;
    if (trial_.OneIn(4)) options.more_groups = {kMainGroup};
    for (auto& [id, group] : loaded.groups()) {
      trial_.Expect(replica::ReadApplied(fiber_, *group.rows).value().index == raft::Index(9),
                    "the older copy of a group is restored");
      const bool is_known = group.hosted ? options.describe_hosted && spec_ != "unknown"
                                         : options.more_groups.empty();
      trial_.Expect(loaded.MakeMachine(environment_, options, id).ok() == is_known,
                    "the machine of a loaded group is misjudged");
    }
  }

 private:
  enum Mistake : uint8_t { kOtherService, kOtherHistory, kReplaced, kMalformedRow, kCut, kNone };

  std::string BackupOf(uint64_t node, bool is_second_reading) {
    const auto errs = [&](Mistake mistake) { return node == 2 && mistake_ == mistake; };
    replica::BackupManifest manifest;
    manifest.id = node + (errs(kReplaced) && is_second_reading ? 9 : 0);
    manifest.service = errs(kOtherService) ? "another" : "";
    manifest.node = NodeId(node);
    manifest.is_offline = true;
    manifest.members = replica::InitialList(
        {{NodeId(1), "n1", {"n1:2380"}, {}, false, {errs(kOtherHistory) ? 5U : 4U}}});
    manifest.members.version = node;
    manifest.groups = {{kMainGroup, std::nullopt},
                       {GroupId(2), replica::HostedGroup{GroupId(2), {NodeId(1)}, spec_}}};
    std::string bytes;
    replica::BackupWriter writer([&](Fiber&, std::string_view more) {
      bytes += more;
      return absl::OkStatus();
    });
    CHECK_OK(writer.Begin(fiber_, manifest));
    for (const replica::BackupGroup& group : manifest.groups) {
      const raft::SnapshotMeta applied{
          raft::Index(group.id.value() == node ? 9 : 8), raft::Term(1), {}};
      const std::string row = errs(kMalformedRow) ? "?" : wire::EncodeSnapshotMeta(applied);
      CHECK_OK(writer.Add(
          fiber_, replica::EncodeBackupChunk({group.id, {SystemRow(replica::kAppliedKey, row)}})));
    }
    CHECK_OK(writer.Finish(fiber_));
    if (errs(kCut) && is_second_reading == is_cut_late_) bytes.pop_back();
    return bytes;
  }

  replica::BackupSource SourceOf(uint64_t node) {
    return [this, node](Fiber& fiber, const replica::BackupUse& use) -> absl::Status {
      std::string bytes = BackupOf(node, !read_.insert(node).second);
      ASSIGN_OR_RETURN(
          replica::BackupReader backup,
          replica::BackupReader::Open(fiber, [&](Fiber&) { return std::exchange(bytes, ""); }));
      return use(backup);
    };
  }

  Trial& trial_;
  Fiber& fiber_;
  runtime::Environment& environment_;
  const uint64_t mistake_ = trial_.Below(uint64_t{2} * kNone);
  const bool is_cut_late_ = trial_.OneIn(2);
  const std::string spec_ = trial_.OneIn(3) ? "unknown" : "plain";
  std::set<uint64_t> read_;
};

// A restore must take only a directory without a member's data, and keep what is not its own.
void CheckDataDirectory(Trial& trial, Fiber& fiber, runtime::Environment& environment) {
  runtime::Disk& disk = environment.disk;
  const auto add = [&](const std::string& path) {
    const bool is_added = trial.OneIn(3);
    if (is_added) CHECK_OK(disk.CreateDirectory(fiber, path));
    return is_added;
  };
  for (const char* path : {"shard-0", "lost+found", replica::kRescueFileName})
    CHECK_OK(disk.RemoveDirectory(fiber, path));
  for (const char* path : {"shard-0", "shard-0/log"}) CHECK_OK(disk.CreateDirectory(fiber, path));
  add("lost+found");
  const bool has_mount = add("shard-0/log/lost+found");
  const std::string backups = absl::StrCat("shard-0/", replica::kBackupMountPrefix, "1");
  const bool has_backups = add(backups);
  const bool has_store = add("shard-0/db");
  const bool is_rescuing = add(replica::kRescueFileName);
  replica::NodeOptions options;
  const auto forced =
      replica::ForceNewCluster(fiber, environment, options, [](const std::string&) {});
  trial.Expect(forced.ok() && !*forced, "a directory without a member is made a cluster");
  if (trial.OneIn(2))
    CHECK_OK(disk.CreateDirectory(fiber, absl::StrCat("shard-0/", replica::kIdentityName, ".new")));
  for (int64_t good_calls = 0;; ++good_calls) {
    sim::FailingDisk failing(disk, good_calls);
    const absl::Status status = replica::CheckHasNoMember(fiber, failing);
    const bool has_data = has_backups || has_store || is_rescuing;
    trial.Expect(status.ok() ? !has_data : has_data || failing.has_failed(),
                 "a data directory is judged as ", status.ToString());
    if (!failing.has_failed()) break;
  }
  options.store_name = "db";
  trial.ExpectOk(replica::ClearUnfinishedDirectory(fiber, disk, options, 1),
                 "clearing a directory");
  trial.Expect(disk.Exists(fiber, "shard-0/log/lost+found").value() == has_mount &&
                   disk.Exists(fiber, backups).value() == has_backups,
               "a restore removes a mount point");
}

// After the cut, only the skips of earlier entries may reach the applier.
void CutTail(Trial& trial) {
  using enum replica::EntryDecision::Verb;
  const raft::Index last(trial.Below(6));
  std::vector<raft::Entry> tail;
  std::map<raft::Index, raft::Payload> expected;
  for (raft::Index index(1); index <= raft::Index(8); ++index) {
    const replica::EntryDecision decision{trial.OneIn(3) ? kPrepare : kSkip,
                                          raft::Index(trial.Below(index.value()))};
    const bool decides = trial.OneIn(3);
    tail.push_back(
        decides ? EntryWith(index, replica::EnvelopeKind::kAgree, EncodeEntryDecision(decision))
                : EntryWith(index, replica::EnvelopeKind::kCommand, DrawTallyCommand(trial)));
    if (index <= last || (decides && decision.verb == kSkip && decision.index <= last))
      expected[index] = tail.back().payload;
  }
  replica::CutLogTail(tail, last);
  trial.Expect(tail.size() == (expected.empty() ? 0 : expected.rbegin()->first.value()),
               "a log is cut at the wrong entry");
  for (const raft::Entry& entry : tail)
    trial.Expect(entry.payload == expected[entry.index], "a cut log has a wrong entry");
}

// The recorded changes must lead from the rows before to the rows after.
void RecordChanges(Trial& trial, Fiber& fiber) {
  store::MemoryStore store;
  const auto rows = store.Group(kMainGroup);
  const auto transaction = rows->Begin();
  Table replayed = DrawTallyModel(trial).rows;
  for (const auto& [key, value] : replayed) transaction->Put(Column::kPrimary, key, value);
  const raft::SnapshotMeta entry;
  replica::OfflineContext offline(*transaction, entry, 1);
  replica::RecordingContext recording(fiber, offline);
  for (uint64_t count = trial.Below(6); count > 0; --count) {
    const Column column = trial.OneIn(4) ? Column::kSystem : Column::kPrimary;
    const std::string key(1, static_cast<char>('a' + trial.Below(4)));
    const uint64_t call = trial.Below(3);
    if (call == 0) recording.store().Put(column, key, std::string(trial.Below(2), 'v'));
    if (call == 1) recording.store().Delete(column, key);
    if (call == 2) recording.store().DeleteRange(column, key, "e");
  }
  for (const replica::RecordingContext::Change& change : recording.Changes()) {
    const auto old = replayed.extract(change.key);
    trial.Expect(change.column == Column::kPrimary && change.before != change.after &&
                     change.before == (old ? std::optional(old.mapped()) : std::nullopt),
                 "a recorded change has not happened");
    if (change.after) replayed[change.key] = *change.after;
  }
  trial.Expect(replayed == ReadTable(fiber, *transaction).value(), "a change is not recorded");
}

}  // namespace

void TryOfflineTools(Trial& trial) {
  const uint64_t last = trial.step() + kOfflineSteps;
  Host host(trial);
  host.RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
    while (trial.NextStep(last)) {
      RehearsalStep(trial, fiber).Run();
      if (trial.OneIn(2)) RestoreStep(trial, fiber, environment).Run();
      CombineStep(trial, fiber, environment).Run();
      CheckDataDirectory(trial, fiber, environment);
      CutTail(trial);
      RecordChanges(trial, fiber);
    }
  });
}

}  // namespace lockstep::replication
