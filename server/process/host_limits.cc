#include "server/process/host_limits.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "disk/exhausted_resource.h"
#include "framework/base/early_warning.h"
#include "framework/health/assessment.h"
#include "lockstep/module.h"
#include "server/backups/offloaded.h"
#include "server/memory/cache_governor.h"

namespace lockstep::server {
namespace {

// Far more than the files of a store.
constexpr uint64_t kAmpleInodes = 100'000;

class HostLimits final : public Module {
 public:
  HostLimits(const ModuleHost& host, std::vector<std::string> directories, const MemoryPlan& memory)
      : offload_(host.environment.offload),
        trace_(host.environment.trace),
        directories_(std::move(directories)),
        memory_(memory) {}

  void Spawn(fiber::Scope& work) override {
    work.Spawn("host.file_systems", [this](Fiber& fiber) { FindVolatileDirectory(fiber); });
  }

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([this](Fiber& fiber, std::vector<Condition>& found) {
      ExamineInodes(fiber, found);
      ExamineMemory(found);
      // A trial or a test may well run there.
      if (in_memory_ && volatile_timer_.IsOverdue(fiber.now(), true)) found.push_back(*in_memory_);
    });
  }

 private:
  void FindVolatileDirectory(Fiber& fiber) {
    for (const std::string& directory : directories_) {
      if (!Offloaded(fiber, offload_, std::bind_front(disk::IsInMemoryBlocking, directory)))
        continue;
      in_memory_ = {Condition::Severity::kWarning,
                    "volatile_disk",
                    absl::StrCat(directory,
                                 " is on a file system in memory, such as tmpfs, so a reboot of "
                                 "its host loses all that is there"),
                    {{"Stop it, move the directory to a disk, and start it with that path."}}};
      volatile_timer_.IsOverdue(fiber.now(), true);
      return trace_.Emit(runtime::TraceLevel::kWarning, "serve.volatile_disk",
                         {{"problem", in_memory_->problem}});
    }
  }

  void ExamineInodes(Fiber& fiber, std::vector<Condition>& found) {
    for (const std::string& directory : directories_) {
      const disk::Inodes inodes =
          Offloaded(fiber, offload_, std::bind_front(disk::CountInodesBlocking, directory));
      if (inodes.free >= kAmpleInodes ||
          !base::IsNearLimit(inodes.total - inodes.free, inodes.total))
        continue;
      return found.push_back(
          {Condition::Severity::kWarning,
           "inodes_low",
           absl::StrCat("the file system of ", directory, " has ", inodes.free, " of ",
                        inodes.total, " inodes free, and without any the member cannot write"),
           {{"On its host, delete files outside the data directory, or grow the file system.",
             "df -i " + health::ShellWord(directory)}}});
    }
  }

  // The cache shrinks from three quarters on, so what is above that cannot be given back.
  void ExamineMemory(std::vector<Condition>& found) const {
    if (!IsResidentSizeOurs(memory_)) return;
    const uint64_t resident = ReadResidentBytes();
    const uint64_t limit = std::min(memory_.limit, memory_.allowed);
    if (!base::IsNearLimit(resident, limit)) return;
    const bool is_flag = limit == memory_.limit;
    found.push_back(
        {Condition::Severity::kWarning,
         "memory_low",
         absl::StrCat("it uses ", health::ShownBytes(static_cast<int64_t>(resident)),
                      " of memory, and ", is_flag ? "--memory-limit is " : "its host allows ",
                      health::ShownBytes(static_cast<int64_t>(limit))),
         {{is_flag ? "Find what holds the memory (docs/operations/memory.md, \"What can exceed the "
                     "limit\"), or restart it with a higher --memory-limit."
                   : "Before it is killed, give the process more memory, or restart it with a "
                     "lower --memory-limit.",
           "", true}}});
  }

  runtime::Offload& offload_;
  runtime::Trace& trace_;
  const std::vector<std::string> directories_;
  const MemoryPlan memory_;
  std::optional<Condition> in_memory_;
  base::ProcedureTimer volatile_timer_;
};

}  // namespace

void AddHostLimitChecks(const ServePlan& plan, replica::NodeOptions& options) {
  std::vector<std::string> directories = {plan.data_dir};
  if (!plan.wal_dir.empty()) directories.push_back(plan.wal_dir);
  std::error_code ignored;
  for (std::string& one : directories) one = std::filesystem::absolute(one, ignored);
  AddModule<HostLimits>(options, directories, plan.memory);
}

}  // namespace lockstep::server
