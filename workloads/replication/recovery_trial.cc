// One node serves, stops and is recovered, again and again. Each recovery is repeated with a
// failure at ever later calls until it succeeds. After a power loss it must then have every
// acknowledged command exactly once.
#include <algorithm>
#include <array>
#include <optional>

#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/node/backup/online_backup.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/force_new_cluster.h"
#include "framework/recovery/loaded_backup.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/offline_backup.h"
#include "framework/recovery/restore.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/simulated_store.h"
#include "sim/failing_disk.h"
#include "workloads/replication/failing_store.h"
#include "workloads/replication/tally_machine.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using absl::StatusCode;
using runtime::Environment;

constexpr uint64_t kRecoveries = 3;
constexpr Duration kCallLimit = Seconds(20);

void IgnoreReport(const std::string&) {}

absl::StatusOr<std::string> ReadSmallFile(Fiber& fiber, Environment& environment,
                                          const std::string& path) {
  ASSIGN_OR_RETURN(const auto file, environment.disk.Open(fiber, path, runtime::OpenMode::kRead));
  ASSIGN_OR_RETURN(const uint64_t size, file->Size(fiber));
  std::string bytes(size, '\0');
  RETURN_IF_ERROR(file->Read(fiber, 0, absl::MakeSpan(bytes)).status());
  return bytes;
}

class RecoveryTrial final {
 public:
  explicit RecoveryTrial(Trial& trial) : trial_(trial), host_(trial, trial.OneIn(3) ? 2 : 1) {
    options_.cluster = ClusterId(7);
    for (uint32_t shard = 0; shard < host_.node().shard_count(); ++shard)
      options_.members[NodeId(1)].push_back(absl::StrCat("n1:", 2380 + shard));
    models_[options_.group];
    if (trial.OneIn(2)) models_[options_.more_groups.emplace_back(2)];
    options_.make_machine = MakeTallyMachine;
    options_.on_event = [this](raft::Index, const std::string& event) { last_event_ = event; };
    options_.initial_machine_version = 1;
    options_.raft.election_ticks = 4;
    options_.raft.heartbeat_ticks = options_.raft.lost_leader_ticks = 1;
    options_.log.segment_bytes = 16'384;
    options_.scrub.bytes_per_second = 0;
    options_.replay.is_guarded = trial.OneIn(2);
    options_.backup.holds_outbox = trial.OneIn(4);
    options_.store_name = "db";
    options_.open_store = Counted(sim::OpenSimulatedRocks(host_.node()));
    if (!trial.OneIn(4))
      options_.store_reader.open = Counted(sim::ReadSimulatedRocks(host_.node()).open);
  }

  void Run() {
    trial_.ExpectOk(Serve(), "the first start");
    while (trial_.NextStep(kRecoveries)) {
      trial_.OneIn(3) ? Force() : BackUpAndRestore();
      has_recovered_ = true;
      host_.node().PowerLoss();
      if (!trial_.has_failed() && options_.store_reader.open && trial_.OneIn(2)) LoseManifestEnd();
      if (!trial_.has_failed()) trial_.ExpectOk(Serve(), "a start after a recovery");
    }
    if (has_recovered_ && trial_.NextStep(kRecoveries + 1)) ExpectRefusal();
  }

 private:
  using Work = std::function<absl::Status(Fiber&, Environment&)>;

  replica::StoreOpener Counted(replica::StoreOpener open) {
    return [this, open](
               Fiber& fiber, Environment& environment,
               const std::string& path) -> absl::StatusOr<std::unique_ptr<machine::OrderedStore>> {
      RETURN_IF_ERROR(calls_.Count());
      ASSIGN_OR_RETURN(auto store, open(fiber, environment, path));
      return WithFailure(std::move(store), calls_);
    };
  }

  replica::BackupOutput OutputTo(std::string& bytes) {
    bytes.clear();
    return [this, &bytes](Fiber&, std::string_view more) {
      RETURN_IF_ERROR(calls_.Count());
      bytes += more;
      return absl::OkStatus();
    };
  }

  replica::BackupSource SourceOf(std::string bytes) {
    return [this, bytes](Fiber& fiber, const replica::BackupUse& use) -> absl::Status {
      const auto input = [&, offset = size_t{0}](Fiber&) mutable -> absl::StatusOr<std::string> {
        RETURN_IF_ERROR(calls_.Count());
        std::string piece = bytes.substr(offset, bytes.size() / 4 + 1);
        offset += piece.size();
        return piece;
      };
      ASSIGN_OR_RETURN(replica::BackupReader backup, replica::BackupReader::Open(fiber, input));
      return use(backup);
    };
  }

  absl::Status RunTool(const Work& work) {
    absl::Status status;
    host_.RunProcess([&](Fiber& fiber, Environment& environment) {
      if (environment.shard == ShardId(0)) status = work(fiber, environment);
    });
    return status;
  }

  // Fails calls of either the disk, or the stores and backup streams.
  void Sweep(const char* what, uint64_t stride, const Work& work) {
    const bool fails_disk = trial_.OneIn(2);
    const StatusCode code =
        trial_.OneIn(3) ? StatusCode::kResourceExhausted : StatusCode::kUnavailable;
    for (int64_t good_calls = -1; !trial_.has_failed(); ++stride) {
      good_calls += static_cast<int64_t>(1 + trial_.Below(stride));
      if (!fails_disk) calls_.good_calls = good_calls;
      sim::FailingDisk disk(host_.node().environment(ShardId(0)).disk);
      if (fails_disk) disk.FailAfter(good_calls, code);
      const absl::Status status = RunTool([&](Fiber& fiber, Environment& real) {
        Environment environment{real.node,    real.shard,        real.scheduler, real.clock,
                                real.random,  real.network,      disk,           real.offload,
                                real.mailbox, real.fault_points, real.trace};
        return work(fiber, environment);
      });
      const bool was_injected = std::exchange(calls_, {}).has_failed() || disk.has_failed();
      if (status.ok()) return;
      if (!sim::Exempts(was_injected, {"exemption.injected_failure"}))
        trial_.ExpectOk(status, what);
      if (trial_.OneIn(2)) host_.node().PowerLoss();
    }
  }

  absl::Status UseGroup(Fiber& fiber, replica::Replica& replica, TallyModel& model) {
    const MonoTime deadline = fiber.now() + kCallLimit;
    RETURN_IF_ERROR(replica.CatchUp(fiber, deadline));
    ASSIGN_OR_RETURN(const Table rows, ReadTable(fiber, *replica.Snapshot()));
    trial_.Expect(rows == model.rows, "a recovered group has the wrong rows");
    trial_.ExpectCode(
        replica.Query(fiber, "", replica::Consistency::kSerializable, deadline).status(),
        StatusCode::kInternal, "a query that throws");
    if (model.CanMigrate() && trial_.OneIn(4)) {
      RETURN_IF_ERROR(replica.FinishUpgrade(fiber, deadline));
      model.Migrate();
    }
    for (uint64_t count = trial_.Below(10); count > 0; --count) {
      const std::string command = DrawTallyCommand(trial_);
      const auto result = replica.Propose(fiber, command, deadline);
      trial_.ExpectCode(result.status(),
                        model.Knows(command) ? StatusCode::kOk : StatusCode::kFailedPrecondition,
                        "a command");
      if (!result.ok()) continue;
      trial_.Expect(*result == model.Apply(command), "a command has a wrong result");
      trial_.Expect(models_.size() > 1 || last_event_ == *result, "an event is not published");
    }
    return absl::OkStatus();
  }

  // Runs the node, takes an online backup, and stops or kills it.
  absl::Status Serve() {
    replica::NodeShared shared(host_.node().shard_count());
    std::array<fiber::Event, 2> stops;
    absl::Status status;
    size_t unused = models_.size();
    const auto await = [&](Fiber& fiber, const auto& is_done) {
      while (status.ok() && !is_done()) fiber.SleepFor(Milliseconds(5));
      return status.ok();
    };
    host_.RunProcess([&](Fiber& fiber, Environment& environment) {
      fiber::Scope node(environment.scheduler);
      node.Spawn("node", [&](Fiber& own) {
        status.Update(
            replica::RunNode(own, environment, options_, shared, stops[environment.shard.value()]));
      });
      replica::Shard* const& shard = shared.directory.slot(environment.shard).shard;
      if (!await(fiber, [&] { return shard != nullptr; })) return;
      for (auto& [id, model] : models_) {
        if (shared.directory.ShardOf(id) != environment.shard) continue;
        status.Update(UseGroup(fiber, *shard->group(id), model));
        --unused;
      }
      if (environment.shard == ShardId(0) && await(fiber, [&] { return unused == 0; })) {
        status.Update(replica::WriteOnlineBackup(fiber, environment, shared.directory, options_,
                                                 OutputTo(online_backup_)));
        if (!trial_.OneIn(3)) return;
        for (fiber::Event& stop : stops) stop.Set();
      }
      await(fiber, [&] { return node.size() == 0; });
    });
    return status;
  }

  // Synced records of the manifest are cut off, or read as zeros. The node serves all of its rows,
  // or refuses to start. Then it gets the manifest back, and the next start must find every table.
  void LoseManifestEnd() {
    const std::string store =
        absl::StrCat("shard-", options_.group.value() % host_.node().shard_count(), "/db/");
    std::string path;
    std::string intact;
    const auto replace = [&](Fiber& fiber, Environment& environment,
                             const std::string& bytes) -> absl::Status {
      ASSIGN_OR_RETURN(const auto file,
                       environment.disk.Open(fiber, path, runtime::OpenMode::kReadWrite));
      RETURN_IF_ERROR(file->Truncate(fiber, bytes.size()));
      return file->WriteAndSync(fiber, 0, bytes);
    };
    const absl::Status lost = RunTool([&](Fiber& fiber, Environment& environment) -> absl::Status {
      ASSIGN_OR_RETURN(const std::string current,
                       ReadSmallFile(fiber, environment, store + "CURRENT"));
      path = store + current.substr(0, current.find('\n'));
      ASSIGN_OR_RETURN(intact, ReadSmallFile(fiber, environment, path));
      std::string bytes = intact.substr(0, 1 + trial_.Below(intact.size() - 1));
      if (trial_.OneIn(2)) bytes.resize(intact.size());
      return replace(fiber, environment, bytes);
    });
    if (!trial_.ExpectOk(lost, "changing the manifest")) return;
    const absl::Status served = Serve();
    if (served.ok()) return;
    trial_.ExpectCode(served, StatusCode::kDataLoss, "a start without the end of the manifest");
    trial_.ExpectOk(RunTool([&](Fiber& fiber, Environment& environment) {
                      return replace(fiber, environment, intact);
                    }),
                    "putting the manifest back");
  }

  // A lone member that cannot read all of its data must not serve or back up the rest.
  void ExpectRefusal() {
    sim::SimDiskCore& disk = host_.node().disk();
    const std::string shard =
        absl::StrCat("shard-", options_.group.value() % host_.node().shard_count());
    std::string bytes;
    const Work back_up = [&](Fiber& fiber, Environment& environment) {
      return BackUp(fiber, environment, bytes);
    };
    ExpectOtherFormatsRefused(back_up);
    if (trial_.OneIn(2)) {
      CHECK_OK(disk.RemoveDirectory(shard + "/db"));
      if (options_.store_reader.open)
        trial_.ExpectCode(RunTool(back_up), StatusCode::kDataLoss, "a backup without the store");
      trial_.ExpectCode(Serve(), StatusCode::kDataLoss, "a start without the store");
      return;
    }
    const sim::InodeRef segment =
        std::ranges::find_if(disk.Find(shard + "/log")->entries, [](const auto& entry) {
          return replica::SequenceOf(entry.first).has_value();
        })->second;
    segment->damage.MakeUnreadable(0);
    trial_.ExpectCode(RunTool(back_up), StatusCode::kDataLoss, "a backup of a corrupt log");
    // The store may be the best copy that is left.
    CHECK_OK(disk.RemoveDirectory(shard + "/log"));
    CHECK_OK(disk.CreateDirectory(shard + "/log"));
    trial_.ExpectOk(RunTool(back_up), "a backup without the log");
  }

  // The directory is of an older or a newer program, or is encrypted.
  void ExpectOtherFormatsRefused(const Work& back_up) {
    const absl::Status status =
        RunTool([&](Fiber& fiber, Environment& environment) -> absl::Status {
          ASSIGN_OR_RETURN(const replica::Identity own,
                           replica::ReadIdentity(fiber, environment.disk, "shard-0"));
          for (const uint32_t format : {replica::Identity::kFormatVersionMin - 1,
                                        replica::FormatOf(wire::kProtocolVersion) + 1,
                                        replica::FormatWithEncryption(own.format_version, true)}) {
            replica::Identity other = own;
            other.format_version = format;
            RETURN_IF_ERROR(replica::ReplaceIdentity(fiber, environment.disk, "shard-0", other));
            trial_.ExpectCode(back_up(fiber, environment), StatusCode::kFailedPrecondition,
                              "a backup of another format");
          }
          return replica::ReplaceIdentity(fiber, environment.disk, "shard-0", own);
        });
    trial_.ExpectOk(status, "changing the format");
  }

  void Force() {
    const auto keep = [&](Fiber& fiber, Environment& environment) -> absl::Status {
      ASSIGN_OR_RETURN(const bool is_rebuilt,
                       replica::ForceNewCluster(fiber, environment, options_, IgnoreReport));
      trial_.Expect(is_rebuilt == options_.backup.holds_outbox, "a lone member is misjudged");
      return absl::OkStatus();
    };
    if (trial_.OneIn(3)) trial_.ExpectOk(RunTool(keep), "forcing a lone member");
    Sweep("forcing a new cluster", 24, [&](Fiber& fiber, Environment& environment) -> absl::Status {
      ASSIGN_OR_RETURN(const bool is_rebuilt,
                       replica::ForceNewCluster(fiber, environment, options_, IgnoreReport,
                                                replica::LoneMember::kRebuild));
      trial_.Expect(is_rebuilt, "a member is not rebuilt");
      return absl::OkStatus();
    });
    trial_.Expect(host_.node().disk().Find(replica::kRescueFileName) == nullptr,
                  "the rescue file stays");
  }

  absl::Status BackUp(Fiber& fiber, Environment& environment, std::string& bytes) {
    ASSIGN_OR_RETURN(const auto member, replica::StoppedMember::Open(fiber, environment, options_));
    return member->WriteBackup(fiber, OutputTo(bytes));
  }

  std::string OfflineBackup() {
    std::string bytes;
    Sweep("an offline backup", 10, [&](Fiber& fiber, Environment& environment) {
      return BackUp(fiber, environment, bytes);
    });
    return bytes;
  }

  Work Restoring(const std::vector<std::string>& backups, const replica::NodeOptions& options) {
    std::vector<replica::BackupSource> sources;
    sources.reserve(backups.size());
    for (const std::string& bytes : backups) sources.push_back(SourceOf(bytes));
    return [sources, options](Fiber& fiber, Environment& environment) {
      return replica::CombineBackups(fiber, sources, [&](replica::BackupReader& backup) {
        return replica::RestoreBackup(fiber, environment, options, backup, IgnoreReport).status();
      });
    };
  }

  void BackUpAndRestore() {
    std::vector<std::string> backups;
    if (trial_.OneIn(3)) {
      backups.push_back(OfflineBackup());
      trial_.ExpectOk(Serve(), "a start after a backup");
    }
    backups.push_back(trial_.OneIn(4) ? online_backup_ : OfflineBackup());
    if (trial_.has_failed()) return;
    trial_.ExpectOk(RunTool(std::bind_front(&RecoveryTrial::Replay, this, backups.back())),
                    "replaying a backup");
    trial_.ExpectCode(RunTool(Restoring(backups, options_)), StatusCode::kFailedPrecondition,
                      "a restore over a member");
    host_.node().disk().Wipe();
    TryWrongRestore(backups.back());
    replica::NodeOptions options = options_;
    if (trial_.OneIn(3)) options.make_machine = nullptr;
    const Work restore = Restoring(backups, options);
    Sweep("a restore", 16, [&](Fiber& fiber, Environment& environment) {
      // An earlier attempt may have failed after it wrote the identity.
      runtime::Disk& disk = host_.node().environment(ShardId(0)).disk;
      return replica::ReadIdentity(fiber, disk, "shard-0").ok()
                 ? disk.SyncDirectory(fiber, "shard-0")
                 : restore(fiber, environment);
    });
    foreign_backup_ = backups.back();
    if (trial_.has_failed() || !trial_.OneIn(4)) return;
    trial_.ExpectOk(RunTool(std::bind_front(&RecoveryTrial::TurnStoresIntoSnapshots, this)),
                    "staging snapshots");
    Force();
  }

  void TryWrongRestore(const std::string& backup) {
    replica::NodeOptions options = options_;
    std::vector<std::string> backups = {backup};
    StatusCode code = StatusCode::kFailedPrecondition;
    const uint64_t mistake = trial_.Below(5);
    if (mistake == 0) {
      options.backup.service = "another";
    } else if (mistake == 1) {
      trial_.OneIn(2) ? options.members.clear() : options.members.begin()->second.clear();
      code = StatusCode::kInvalidArgument;
    } else if (mistake == 2) {
      backups[0].resize(backup.size() - 1 - trial_.Below(backup.size() / 2));
      code = StatusCode::kDataLoss;
    } else if (mistake == 3 && !foreign_backup_.empty()) {
      backups.push_back(foreign_backup_);
    } else {
      backups = {online_backup_, online_backup_};
    }
    trial_.ExpectCode(RunTool(Restoring(backups, options)), code, "a mistaken restore");
  }

  absl::Status Replay(const std::string& bytes, Fiber& fiber, Environment& environment) {
    replica::LoadedBackup loaded;
    RETURN_IF_ERROR(SourceOf(bytes)(
        fiber, [&](replica::BackupReader& backup) { return loaded.Load(fiber, backup); }));
    trial_.Expect(loaded.groups().size() == models_.size(), "a backup lacks a group");
    for (auto& [id, group] : loaded.groups()) {
      trial_.Expect(!loaded.MakeMachine(environment, {}, id).ok(),
                    "a program without a machine replays");
      ASSIGN_OR_RETURN(const auto machine, loaded.MakeMachine(environment, options_, id));
      RETURN_IF_ERROR(
          replica::ApplyLogTail(fiber, environment, id, *group.rows, *machine, group.tail));
      trial_.Expect(ReadTable(fiber, *group.rows->Snapshot()).value() == models_.at(id).rows,
                    "a backup has the wrong rows");
    }
    return absl::OkStatus();
  }

  // As a member that stopped before it had installed its leader's snapshots.
  // REQUIRES: each log starts where its state ends.
  absl::Status TurnStoresIntoSnapshots(Fiber& fiber, Environment& environment) {
    for (const auto& [id, model] : models_) {
      const std::string shard = absl::StrCat("shard-", id.value() % host_.node().shard_count());
      ASSIGN_OR_RETURN(const std::vector<wire::Frame> frames,
                       TakeState(fiber, environment, shard, id));
      std::string bytes;
      trial_.ExpectCode(BackUp(fiber, environment, bytes), StatusCode::kDataLoss,
                        "a backup of a lost state");
      replica::SnapshotStore snapshots(environment.disk, shard + "/snapshots");
      RETURN_IF_ERROR(snapshots.Open(fiber));
      RETURN_IF_ERROR(environment.disk.SyncDirectory(fiber, shard));
      ASSIGN_OR_RETURN(
          const auto writer,
          snapshots.Begin(fiber, id, std::get<wire::SnapshotBegin>(frames[0]).meta.index));
      for (const wire::Frame& frame : frames) RETURN_IF_ERROR(writer->Append(fiber, frame));
      RETURN_IF_ERROR(writer->Commit(fiber));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<wire::Frame>> TakeState(Fiber& fiber, Environment& environment,
                                                     const std::string& shard, GroupId id) {
    ASSIGN_OR_RETURN(const auto store, options_.open_store(fiber, environment, shard));
    const auto rows = store->Group(id);
    ASSIGN_OR_RETURN(const raft::SnapshotMeta meta, replica::ReadApplied(fiber, *rows));
    std::vector<wire::Frame> frames = {wire::SnapshotBegin{id, meta, meta.term, NodeId(1)}};
    for (uint8_t column = 0; column < machine::kColumnCount; ++column) {
      ASSIGN_OR_RETURN(const Table table,
                       ReadTable(fiber, *rows->Snapshot(), machine::Column{column}));
      for (const auto& [key, value] : table)
        frames.emplace_back(wire::SnapshotChunk{frames.size() - 1, {{column, key, value}}});
    }
    frames.emplace_back(wire::SnapshotEnd());
    RETURN_IF_ERROR(rows->Clear(fiber));
    RETURN_IF_ERROR(store->Flush(fiber));
    return frames;
  }

  Trial& trial_;
  Countdown calls_;
  std::map<GroupId, TallyModel> models_;
  std::string last_event_;
  bool has_recovered_ = false;  // so the log does not start at index 1
  std::string online_backup_;
  std::string foreign_backup_;  // of an earlier cluster
  replica::NodeOptions options_;
  Host host_;
};

}  // namespace

void TryRecovery(Trial& trial) {
  RecoveryTrial(trial).Run();
  TryOfflineTools(trial);
}

}  // namespace lockstep::replication
