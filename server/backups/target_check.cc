#include "server/backups/target_check.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "disk/access_probes.h"
#include "disk/errno_status.h"
#include "disk/file_thread.h"
#include "disk/plain_file.h"
#include "framework/backups/scheduler.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/node/group_client.h"
#include "framework/node/timeouts.h"
#include "framework/recovery/kept_files.h"
#include "lockstep/module.h"
#include "server/backups/locations.h"

namespace lockstep::server {
namespace {

// A report must still come within the 3 s that its readers wait.
constexpr Duration kBackupDirectoryPatience = Seconds(1);

// The mount point of the directory's file system. Unlike its device, it stays when a share is
// mounted again.
std::string MountPointBlocking(const std::string& directory) {
  const auto device_of = [](const std::filesystem::path& path) {
    struct stat status {};
    return stat(path.c_str(), &status) == 0 ? status.st_dev : 0;
  };
  std::error_code ignored;
  std::filesystem::path path = std::filesystem::canonical(directory, ignored);
  const dev_t device = device_of(path);
  while (path.has_relative_path() && device_of(path.parent_path()) == device)
    path = path.parent_path();
  return path;
}

absl::Status WriteMountNoteBlocking(const std::string& note, const std::string& mount) {
  ASSIGN_OR_RETURN(const auto file, disk::OutputFile::CreateBlocking(note));
  RETURN_IF_ERROR(file->AppendBlocking(mount + "\n"));
  return file->CommitBlocking();
}

// An empty mount point takes backups too, but on this host's own disk. A mount most often fails at
// a reboot, so the file `note` remembers it.
absl::Status CheckStillMountedBlocking(const std::string& directory, const std::string& note) {
  const std::string mount = MountPointBlocking(directory);
  std::string known = "/";
  if (std::ifstream file(note); file) std::getline(file, known);
  if (mount.empty() || known == mount) return absl::OkStatus();
  // A symbolic link may lead elsewhere now.
  const bool fell_back = mount == "/" || known.starts_with(mount + "/");
  if (fell_back && !known.empty() && MountPointBlocking(known) != known) {
    return absl::NotFoundError(absl::StrCat(
        known, " is no longer mounted. If that is meant to be so, delete the file ", note));
  }
  // The next probe tries again, and other checks report a full disk.
  WriteMountNoteBlocking(note, mount).IgnoreError();
  return absl::OkStatus();
}

// It writes nothing there, because every report asks.
absl::Status ProbeBackupDirectoryBlocking(const std::string& directory,
                                          const std::string& data_dir) {
  const disk::FileInUse in_use(directory);
  RETURN_IF_ERROR(disk::ProbeReadingBlocking(directory));
  if (faccessat(AT_FDCWD, directory.c_str(), W_OK | X_OK, AT_EACCESS) != 0)
    return disk::ErrnoStatus(errno, "create a file in", directory);
  return CheckStillMountedBlocking(
      directory, absl::StrCat(data_dir, "/shard-0/", replica::kBackupMountPrefix,
                              absl::Hex(base::Checksum64(directory), absl::kZeroPad16)));
}

class BackupDirectoryCheck final : public Module {
 public:
  BackupDirectoryCheck(const ModuleHost& host, backups::Scheduler* scheduler, std::string data_dir)
      : scheduler_(*scheduler),
        group_(host.group.client()),
        offload_(host.environment.offload),
        data_dir_(std::move(data_dir)) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions(std::bind_front(&BackupDirectoryCheck::Examine, this));
  }

  // It must see the mount while that is there.
  void Spawn(fiber::Scope& work) override {
    work.Spawn("backup.first_probe", [this](Fiber& fiber) {
      std::vector<Condition> ignored;
      Examine(fiber, ignored);
    });
  }

 private:
  void Examine(Fiber& fiber, std::vector<Condition>& found) {
    std::set<std::string> used;
    for (const auto& [name, state] : scheduler_.Refresh(group_)) {
      if (!state->url.empty() && !IsS3Url(state->url)) used.insert(state->url);
    }
    const std::vector<std::string> directories(used.begin(), used.end());
    if (directories.empty()) return;
    std::vector<absl::Status> probes(directories.size());
    fiber::RunInParallel(fiber, "backup.probe", probes.size(), [&](Fiber& own, size_t i) {
      const auto& thread =
          threads_.try_emplace(directories[i], kBackupDirectoryPatience).first->second;
      probes[i] = thread.Run(
          own, offload_, std::bind_front(ProbeBackupDirectoryBlocking, directories[i], data_dir_));
    });
    for (const absl::Status& probe : probes) {
      const bool hangs = absl::IsDeadlineExceeded(probe);
      if (probe.ok()) continue;
      found.push_back({Condition::Severity::kWarning,
                       hangs ? "file_hangs" : "backup_misconfigured",
                       absl::StrCat("it cannot write backups when it leads: ", probe.message()),
                       {{"On its host, mount or create the directory, and let it write there."}}});
    }
  }

  backups::Scheduler& scheduler_;
  replica::GroupClient& group_;
  runtime::Offload& offload_;
  const std::string data_dir_;
  std::map<std::string, disk::FileThread> threads_;  // by directory
};

}  // namespace

void AddBackupDirectoryCheck(const std::string& data_dir, replica::NodeOptions& options) {
  const auto scheduler = std::dynamic_pointer_cast<backups::Scheduler>(options.backup.scheduler);
  if (scheduler == nullptr || scheduler->options().targets.empty()) return;
  AddModule(options, {.start = [scheduler, data_dir](const ModuleHost& host) {
              if (host.is_first_group) host.Start<BackupDirectoryCheck>(scheduler.get(), data_dir);
            }});
}

}  // namespace lockstep::server
