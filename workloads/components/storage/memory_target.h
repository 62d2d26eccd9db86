// MemoryTarget: a backup target in memory whose calls fail when a trial says so.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_STORAGE_MEMORY_TARGET_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_STORAGE_MEMORY_TARGET_H_

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "framework/backups/target.h"

namespace lockstep::components {

struct TargetFiles final {
  std::map<std::string, std::string> files;
  std::set<std::string> uploads;  // neither committed nor aborted
  // Asked before each call, with the name of its method.
  std::function<absl::Status(const std::string& call)> fault = [](const std::string&) {
    return absl::OkStatus();
  };
};

// Borrows the files.
std::unique_ptr<backups::Target> MakeMemoryTarget(TargetFiles& state);

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_STORAGE_MEMORY_TARGET_H_
