#include "server/deploy_check.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/machine/changing_program.h"
#include "framework/recovery/loaded_backup.h"
#include "framework/recovery/rehearsal.h"
#include "framework/recovery/restore.h"
#include "framework/replica/group_build.h"
#include "framework/replica/replay_check.h"
#include "server/backups/locations.h"
#include "server/config/plain_text.h"
#include "server/directory/restore_target.h"
#include "server/directory/scratch_directory.h"
#include "server/directory/service_restore.h"

namespace lockstep::server {
namespace {

constexpr size_t kManifestFileBytesMax = size_t{16} << 20;

// Nothing if the source may be a backup. A pipe is read, because a backup must be a file.
absl::StatusOr<std::optional<std::string>> ReadIfManifest(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_fifo(path, error) &&
      (std::filesystem::file_size(path, error) > kManifestFileBytesMax || error))
    return std::nullopt;
  ASSIGN_OR_RETURN(const std::string bytes,
                   disk::ReadTextFileBlocking(path, kManifestFileBytesMax));
  absl::StatusOr<std::string> text = PlainText(bytes, path);
  // Every backup has a zero among its first bytes, but so has UTF-16.
  if (absl::StrContains(bytes, '\0') && !(text.ok() && text->starts_with("lockstep-manifest")))
    return std::nullopt;
  RETURN_IF_ERROR(text.status());
  return std::optional(*std::move(text));
}

template <typename Use>
auto WithProgram(const replica::NodeOptions& options, const Use& use)
    -> decltype(use(std::declval<machine::ChangingProgram&>())) {
  const auto machine = options.make_machine ? options.make_machine() : nullptr;
  if (auto* program = dynamic_cast<machine::ChangingProgram*>(machine.get())) return use(*program);
  return absl::FailedPreconditionError(
      "a plain state machine has no manifest; pass a backup to --check-deploy");
}

absl::StatusOr<DeployVerdict> CheckAgainstManifest(const std::string& manifest,
                                                   const replica::NodeOptions& options) {
  return WithProgram(
      options, [&](const machine::ChangingProgram& program) -> absl::StatusOr<DeployVerdict> {
        ASSIGN_OR_RETURN(std::vector<std::string> problems, program.CheckManifest(manifest));
        DeployVerdict verdict{std::move(problems),
                              program.DescribeBlindSpots(machine::kManifestVersion)};
        verdict.notes.emplace_back(
            "a manifest has no rows, so no migration was run; check a backup too");
        return verdict;
      });
}

class BackupCheck final {
 public:
  BackupCheck(const ServePlan& plan, const NodeService& service) : config_(plan.config) {
    config_.node = NodeOptionsOf(plan, service);
    // The copy never serves, so archived commands without an outcome need only run.
    if (plan.restore_point)
      config_.node.replay.accepted.push_back(replica::BuildToken(config_.node.replay.build));
  }

  absl::StatusOr<DeployVerdict> Run(const std::string& source, const backups::Key& key,
                                    const ServePlan& plan, const replica::RecoveryReport& report) {
    ASSIGN_OR_RETURN(const auto scratch, ScratchDirectory::CreateBlocking());
    const auto restore = [&](Fiber& fiber, runtime::Environment& environment) {
      return WithServiceBackup(
          fiber, environment, source, key, plan, report,
          [&](replica::BackupReader& backup) {
            return RestoreAndRehearse(fiber, environment, backup, report);
          },
          &replayed_);
    };
    const absl::Status checked = RestoreIntoBlocking(
        {.data_dir = scratch->path(), .wal_dir = "", .node = {}, .is_scratch = true}, config_,
        restore);
    RETURN_IF_ERROR(ScratchDirectory::Explain(checked));
    return Conclude();
  }

 private:
  absl::Status RestoreAndRehearse(Fiber& fiber, runtime::Environment& environment,
                                  replica::BackupReader& backup,
                                  const replica::RecoveryReport& report) {
    replica::NodeOptions options = config_.node;
    if (absl::Status fit = replica::CheckCanRestore(environment, options, backup.manifest());
        !fit.ok()) {
      if (backup.manifest().service != options.backup.service) return fit;
      verdict_.problems.emplace_back(
          options.describe_hosted
              ? fit.message()
              : "the backup has slots, or groups that were opened at run time, and this program "
                "has none; declare them as before");
      return absl::OkStatus();
    }
    std::optional<absl::Status> rehearsed;
    options.backup.finish_restore = [&](Fiber& own, replica::RestoredGroups& groups) {
      const auto& finish = config_.node.backup.finish_restore;
      const absl::Status finished = finish ? finish(own, groups) : absl::OkStatus();
      rehearsed = RehearseAll(own, environment, groups);
      // The fault may be the program's, such as another number of slots. Then a group reports it.
      if (!finished.ok() && verdict_.problems.empty()) {
        rehearsed = {finished.code(), absl::StrCat("the check needs a whole backup, best of the "
                                                   "running cluster: ",
                                                   finished.message())};
      }
      // The copy is of no further use.
      return absl::CancelledError("the rehearsal has ended");
    };
    absl::Status restored =
        replica::RestoreBackup(fiber, environment, options, backup, report).status();
    if (rehearsed && absl::IsCancelled(restored)) return *rehearsed;
    // A member would refuse the data for the same reason.
    if (!absl::IsFailedPrecondition(restored) && !replica::IsRefusedReplay(restored))
      return restored;
    verdict_.problems.emplace_back(restored.message());
    return absl::OkStatus();
  }

  absl::Status RehearseAll(Fiber& fiber, runtime::Environment& environment,
                           replica::RestoredGroups& groups) {
    for (const replica::BackupGroup& group : groups.manifest().groups) {
      if (!groups.Has(group.id)) continue;
      ASSIGN_OR_RETURN(const auto machine,
                       replica::MakeMachineOf(environment, config_.node, group.id, group.hosted));
      absl::Status status = Rehearse(fiber, group.id, groups.Rows(group.id), *machine);
      if (status.ok()) continue;
      // These come from the temporary directory's disk.
      if (absl::IsUnavailable(status) || absl::IsResourceExhausted(status)) return status;
      // A program that does not match the schema would be reported for each slot.
      if (std::ranges::count(causes_, status.message()) > 0) continue;
      causes_.emplace_back(status.message());
      const auto* const program = dynamic_cast<machine::ChangingProgram*>(machine.get());
      const std::string name =
          program != nullptr ? program->DescribeGroup() : absl::StrCat("group ", group.id.value());
      verdict_.problems.push_back(absl::StrContains(status.message(), name)
                                      ? std::string(status.message())
                                      : absl::StrCat("in ", name, ", ", status.message()));
    }
    return absl::OkStatus();
  }

  absl::Status Rehearse(Fiber& fiber, GroupId group, machine::GroupStore& rows,
                        machine::StateMachine& machine) {
    ASSIGN_OR_RETURN(replica::Rehearsed rehearsed,
                     replica::RehearseDeploy(fiber, group, rows, machine));
    if (!common_) {
      highest_version_ = machine.HighestMachineVersion();
      common_ = std::move(rehearsed);
      return absl::OkStatus();
    }
    common_->first_version = std::min(common_->first_version, rehearsed.first_version);
    for (std::string& sentence : rehearsed.blind_spots) {
      if (std::ranges::count(common_->blind_spots, sentence) == 0)
        common_->blind_spots.push_back(std::move(sentence));
    }
    std::erase_if(common_->unused_code, [&](const std::string& code) {
      return std::ranges::count(rehearsed.unused_code, code) == 0;
    });
    return absl::OkStatus();
  }

  DeployVerdict Conclude() {
    // Against its own manifest, a program shows the faults that need no earlier build.
    const auto own = WithProgram(config_.node, [](const machine::ChangingProgram& program) {
      return program.CheckManifest(program.WriteManifest());
    });
    if (own.ok()) verdict_.problems.insert(verdict_.problems.end(), own->begin(), own->end());
    if (!verdict_.problems.empty() || !common_) return verdict_;
    if (!replayed_.description.empty())
      verdict_.notes.push_back("no outcome has changed: " + replayed_.description);
    const uint32_t first = common_->first_version;
    verdict_.notes.push_back(first < highest_version_
                                 ? absl::StrCat("the upgrade from version ", first, " to ",
                                                highest_version_, " ran to its end on the backup")
                                 : absl::StrCat("the backup has this program's version, ", first));
    for (const std::string& sentence : common_->blind_spots) verdict_.notes.push_back(sentence);
    if (first > machine::kFirstMachineVersion && !common_->unused_code.empty()) {
      verdict_.notes.push_back(absl::StrCat(
          "this cluster no longer needs ", absl::StrJoin(common_->unused_code, ", "),
          ", or other code for versions below ", first, "; backups of those versions still do"));
    }
    return verdict_;
  }

  replica::NodeConfig config_;
  DeployVerdict verdict_;
  std::vector<std::string> causes_;
  ArchiveRead replayed_;                      // of a log archive
  std::optional<replica::Rehearsed> common_;  // of all groups together
  uint32_t highest_version_ = 0;
};

}  // namespace

absl::StatusOr<DeployVerdict> CheckDeployBlocking(const std::string& source,
                                                  const std::string& backup_key_file,
                                                  const ServePlan& plan, const NodeService& service,
                                                  const replica::RecoveryReport& report) {
  ASSIGN_OR_RETURN(const std::optional<std::string> manifest, ReadIfManifest(source));
  if (manifest) return CheckAgainstManifest(*manifest, NodeOptionsOf(plan, service));
  ASSIGN_OR_RETURN(const backups::Key key,
                   ReadBackupKeyBlocking("--encrypt-key-file", backup_key_file));
  return BackupCheck(plan, service).Run(source, key, plan, report);
}

absl::StatusOr<std::string> ManifestOf(const ServePlan& plan, const NodeService& service) {
  return WithProgram(NodeOptionsOf(plan, service),
                     [](const machine::ChangingProgram& program) -> absl::StatusOr<std::string> {
                       return program.WriteManifest();
                     });
}

}  // namespace lockstep::server
