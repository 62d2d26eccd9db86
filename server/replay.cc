#include "server/replay.h"

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "disk/data_directory.h"
#include "framework/base/json_text.h"
#include "framework/base/status_macros.h"
#include "framework/calls/slot_group.h"
#include "framework/log/log_recovery.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/recovery/backup_pipe.h"
#include "framework/recovery/loaded_backup.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/offline_backup.h"
#include "framework/recovery/recording_context.h"
#include "framework/recovery/restore.h"
#include "server/backups/locations.h"
#include "server/directory/encryption_keys.h"
#include "server/directory/log_place.h"
#include "server/directory/node_directory.h"
#include "server/directory/restore_target.h"
#include "server/directory/scratch_directory.h"
#include "server/directory/service_restore.h"

namespace lockstep::server {
namespace {

std::string QuotedBytes(std::string_view bytes) {
  std::string json;
  base::AppendJsonString(json, absl::CHexEscape({bytes.data(), bytes.size()}));
  return json;
}

std::string DescribeAsBytes(const machine::AppliedCommand& applied) {
  const auto quoted = [](const std::optional<std::string>& bytes) {
    return bytes ? QuotedBytes(*bytes) : "null";
  };
  const auto change = [&](std::string* out, const machine::AppliedCommand::Change& one) {
    absl::StrAppend(out, R"({"column":)", static_cast<int>(one.column), R"(,"key":)",
                    QuotedBytes(one.key), R"(,"before":)", quoted(one.before), R"(,"after":)",
                    quoted(one.after), "}");
  };
  return absl::StrCat(R"("command":)", QuotedBytes(applied.command), R"(,"result":)",
                      QuotedBytes(applied.result), R"(,"changes":[)",
                      absl::StrJoin(applied.changes, ",", change), "]");
}

class PrintingMachine final : public machine::ForwardingMachine {
 public:
  PrintingMachine(std::unique_ptr<machine::StateMachine> machine, GroupId group,
                  const ReplayPlan& plan)
      : ForwardingMachine(std::move(machine)), group_(group), plan_(plan) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& entry) override {
    // An archive's entries are not cut, because each group ends at another time.
    if (entry.index() > plan_.last) return "";
    replica::RecordingContext recording(fiber, entry);
    BreakIfAsked(entry);
    ASSIGN_OR_RETURN(std::string result, ForwardingMachine::Apply(fiber, command, recording));
    Print(fiber, entry, "", {command, result, recording.Changes()});
    return result;
  }

  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& entry) override {
    replica::RecordingContext recording(fiber, entry);
    BreakIfAsked(entry);
    RETURN_IF_ERROR(ForwardingMachine::MigrateToMachineVersion(fiber, version, recording));
    Print(fiber, entry, absl::StrCat(R"("migrates_to":)", version, ","),
          {"", "", recording.Changes()});
    return absl::OkStatus();
  }

 private:
  void BreakIfAsked(const machine::ApplyContext& entry) const {
    if (entry.index() == plan_.breaks_at) static_cast<void>(std::raise(SIGTRAP));
  }

  void Print(Fiber& fiber, machine::ApplyContext& entry, const std::string& note,
             const machine::AppliedCommand& applied) {
    if (entry.index() < plan_.first_printed || entry.index() > plan_.last ||
        entry.time() < plan_.printed_since)
      return;
    const std::string own = DescribeApplied(fiber, entry.store(), applied);
    const std::string line =
        absl::StrCat(R"({"group":)", group_.value(), R"(,"index":)", entry.index(), R"(,"time":")",
                     replica::FormatBackupTime(entry.time()), "\",", note,
                     own.empty() ? DescribeAsBytes(applied) : own, "}\n");
    std::fputs(line.c_str(), stdout);
    // The next command may crash.
    std::fflush(stdout);
  }

  const GroupId group_;
  const ReplayPlan& plan_;
};

std::optional<GroupId> ChosenGroup(const ReplayPlan& replay, const replica::NodeOptions& options) {
  if (!replay.slot) return std::nullopt;
  return *replay.slot == 0 ? options.group : service::GroupOfSlot(*replay.slot);
}

absl::Status NoSuchSlot() {
  return absl::NotFoundError(
      "the source has no replica of that slot; see `lockstep service slots`");
}

// The options of a restore whose state machines print, and which ends before the service's hook.
replica::NodeOptions PrintingRestore(replica::NodeOptions options, const ReplayPlan& replay) {
  options.make_machine = [make = options.make_machine, group = options.group, &replay] {
    return std::make_unique<PrintingMachine>(make(), group, replay);
  };
  if (options.describe_hosted) {
    options.describe_hosted = [describe = options.describe_hosted, &replay](
                                  const replica::HostedGroup& hosted,
                                  runtime::Environment& environment) {
      absl::StatusOr<replica::HostedService> service = describe(hosted, environment);
      if (service.ok()) {
        service->machine =
            std::make_unique<PrintingMachine>(std::move(service->machine), hosted.group, replay);
      }
      return service;
    };
  }
  options.replay = {};
  // Each group shows all its entries, even if a restore would leave some out.
  options.backup.has_causes = nullptr;
  return options;
}

// An archive can be larger than the memory, so this is a restore into a scratch directory.
absl::Status ReplayArchiveBlocking(const ReplayPlan& replay, const ServePlan& plan,
                                   const NodeService& service,
                                   const std::function<void(const std::string&)>& report) {
  if (replay.sources.size() > 1)
    return absl::InvalidArgumentError("with --at or --before, --replay takes one location");
  ASSIGN_OR_RETURN(const backups::Key key,
                   ReadBackupKeyBlocking("--encrypt-key-file", replay.backup_key_file));
  replica::NodeConfig config = plan.config;
  config.node = PrintingRestore(NodeOptionsOf(plan, service), replay);
  bool has_ended = false;
  config.node.backup.finish_restore = [&has_ended](Fiber&, replica::RestoredGroups&) {
    has_ended = true;
    return absl::CancelledError("the replay has ended");
  };
  ArchiveRead read;
  read.only_group = ChosenGroup(replay, config.node);
  read.omits_outcomes = true;
  const auto restore = [&](Fiber& fiber, runtime::Environment& environment) {
    const auto apply = [&](replica::BackupReader& backup) {
      if (backup.manifest().groups.empty()) return NoSuchSlot();
      const absl::Status restored =
          replica::RestoreBackup(fiber, environment, config.node, backup, [](const std::string&) {
          }).status();
      return has_ended ? absl::OkStatus() : restored;
    };
    return WithServiceBackup(fiber, environment, replay.sources.front(), key, plan, report, apply,
                             &read);
  };
  ASSIGN_OR_RETURN(const auto scratch, ScratchDirectory::CreateBlocking());
  RETURN_IF_ERROR(ScratchDirectory::Explain(RestoreIntoBlocking(
      {.data_dir = scratch->path(), .wal_dir = "", .node = {}, .is_scratch = true}, config,
      restore)));
  report(read.description);
  return absl::OkStatus();
}

class Replay final {
 public:
  Replay(const ReplayPlan& replay, const ServePlan& plan, const NodeService& service,
         const std::function<void(const std::string&)>& report)
      : replay_(replay), plan_(plan), options_(NodeOptionsOf(plan, service)), report_(report) {}

  absl::Status Run() {
    for (const std::string& source : replay_.sources) {
      const bool is_first = &source == &replay_.sources.front();
      std::error_code error;
      absl::Status read =
          absl::InvalidArgumentError("only the first source of --replay can be a backup");
      if (std::filesystem::is_directory(source, error)) {
        read = ReadDirectory(source, is_first);
      } else if (is_first) {
        read = ReadBackupFile(source);
      }
      if (!read.ok()) return {read.code(), absl::StrCat(source, ": ", read.message())};
    }
    return RunOnDirectoryBlocking(".", NodeId(), std::bind_front(&Replay::ApplyAll, this),
                                  {options_.fiber_stack_bytes});
  }

 private:
  absl::Status Load(Fiber& fiber, runtime::Environment& environment,
                    replica::BackupReader& backup) {
    RETURN_IF_ERROR(replica::CheckCanRestore(environment, options_, backup.manifest()));
    return state_.Load(fiber, backup);
  }

  absl::Status ReadBackupFile(const std::string& path) {
    ASSIGN_OR_RETURN(const backups::Key key,
                     ReadBackupKeyBlocking("--encrypt-key-file", replay_.backup_key_file));
    return RunOnDirectoryBlocking(
        ".", NodeId(), [&](Fiber& fiber, runtime::Environment& environment) {
          return WithServiceBackup(
              fiber, environment, path, key, plan_, report_,
              [&](replica::BackupReader& backup) { return Load(fiber, environment, backup); });
        });
  }

  absl::Status ReadDirectory(const std::string& path, bool has_state) {
    const std::string service = ReadServiceBlocking(path);
    if (service != options_.backup.service) {
      return absl::FailedPreconditionError(
          service.empty() ? "it is not the data directory of a service"
                          : absl::StrCat("it belongs to the service '", absl::CEscape(service),
                                         "'; replay it with that program"));
    }
    ASSIGN_OR_RETURN(const auto lock, disk::DataDirectory::LockForReadingBlocking(path));
    ASSIGN_OR_RETURN(const auto cipher,
                     UnlockForReadingBlocking(path, plan_.encryption_key_file, {}));
    replica::NodeOptions options = options_;
    options.log.cipher = cipher.get();
    UseRocksStores([path] { return path; }, options);
    return RunOnDirectoryBlocking(
        path, NodeId(), [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
          ASSIGN_OR_RETURN(
              const replica::Identity identity,
              replica::ReadIdentity(fiber, environment.disk, replica::ShardPath(ShardId(0))));
          RETURN_IF_ERROR(CheckLogsBlocking(path, identity.shard_count));
          if (has_state) {
            ASSIGN_OR_RETURN(const auto member,
                             replica::StoppedMember::Open(fiber, environment, options));
            RETURN_IF_ERROR(replica::PipeBackup(
                fiber, std::bind_front(&replica::StoppedMember::WriteBackup, member.get()),
                [&](replica::BackupReader& backup) { return Load(fiber, environment, backup); }));
          } else if (identity.cluster != state_.manifest().cluster) {
            return absl::FailedPreconditionError("it is of another cluster than the first source");
          }
          for (ShardId shard(0); shard.value() < identity.shard_count; ++shard) {
            ASSIGN_OR_RETURN(
                replica::RecoveredLog log,
                replica::ExamineLog(fiber, environment.disk, replica::ShardPath(shard) + "/log",
                                    {identity.cluster, identity.node, shard}, options.log.cipher));
            for (auto& [id, group] : log.groups)
              RETURN_IF_ERROR(TakeLog(fiber, id, group, has_state));
          }
          return absl::OkStatus();
        });
  }

  absl::Status TakeLog(Fiber& fiber, GroupId id, const replica::RecoveredGroup& log,
                       bool has_state) {
    const auto found = state_.groups().find(id);
    if (found == state_.groups().end() || log.entries.empty()) return absl::OkStatus();
    replica::LoadedBackup::Group& group = found->second;
    // A log that has never been compacted shows more than the part that follows the state.
    if (has_state && log.snapshot.index == raft::Index(0))
      RETURN_IF_ERROR(group.rows->Clear(fiber));
    ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, replica::ReadApplied(fiber, *group.rows));
    if (log.snapshot.index > applied.index) {
      report_(absl::StrCat("the log of group ", id.value(), " begins after entry ",
                           log.snapshot.index.value(), " and the state ends at ",
                           applied.index.value(), ", so it is left out; use a later backup"));
      return absl::OkStatus();
    }
    if (log.entries.back().index < applied.index + group.tail.size()) return absl::OkStatus();
    group.tail.clear();
    for (const raft::Entry& entry : log.entries) {
      if (entry.index > applied.index) group.tail.push_back(replica::WithoutMemberChange(entry));
    }
    return absl::OkStatus();
  }

  absl::Status ApplyAll(Fiber& fiber, runtime::Environment& environment) {
    bool has_group = false;
    for (auto& [id, group] : state_.groups()) {
      if (ChosenGroup(replay_, options_).value_or(id) != id) continue;
      has_group = true;
      ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, replica::ReadApplied(fiber, *group.rows));
      replica::CutLogTail(group.tail, raft::Index(replay_.last));
      report_(group.tail.empty()
                  ? absl::StrCat(
                        "group ", id.value(), " has nothing to replay: its state includes entry ",
                        applied.index.value(),
                        ". For earlier entries, pass an older backup and then the data directory")
                  : absl::StrCat("group ", id.value(), ": entries ", applied.index.value() + 1,
                                 " to ", std::min(group.tail.back().index.value(), replay_.last)));
      ASSIGN_OR_RETURN(auto machine, state_.MakeMachine(environment, options_, id));
      PrintingMachine printing(std::move(machine), id, replay_);
      RETURN_IF_ERROR(replica::ApplyLogTail(fiber, environment, id, *group.rows, printing,
                                            std::move(group.tail), options_.skip_entries));
    }
    return has_group ? absl::OkStatus() : NoSuchSlot();
  }

  const ReplayPlan& replay_;
  const ServePlan& plan_;
  const replica::NodeOptions options_;
  const std::function<void(const std::string&)>& report_;
  replica::LoadedBackup state_;
};

}  // namespace

absl::Status ReplayBlocking(const ReplayPlan& replay, const ServePlan& plan,
                            const NodeService& service,
                            const std::function<void(const std::string&)>& report) {
  if (plan.restore_point) return ReplayArchiveBlocking(replay, plan, service, report);
  return Replay(replay, plan, service, report).Run();
}

}  // namespace lockstep::server
