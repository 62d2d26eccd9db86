// The files and variables of a host that exists only in a trial.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_NODE_SIMULATED_INPUTS_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_NODE_SIMULATED_INPUTS_H_

#include <map>
#include <string>
#include <utility>

#include "server/config/host_inputs.h"

namespace lockstep::components {

inline constexpr char kSimulatedTrustFile[] = "/ca.pem";

using TextsByName = std::map<std::string, std::string>;

inline server::HostInputs SimulatedInputs(TextsByName files = {}, TextsByName variables = {}) {
  const auto read_file = [files = std::move(files)](
                             const std::string& path,
                             size_t bytes_max) -> absl::StatusOr<std::string> {
    if (!files.contains(path)) return absl::NotFoundError(path + ": no such file");
    if (files.at(path).size() > bytes_max)
      return absl::ResourceExhaustedError(path + ": too large");
    return files.at(path);
  };
  const auto variable = [variables = std::move(variables)](const char* name) {
    const auto found = variables.find(name);
    return found == variables.end() ? nullptr : found->second.c_str();
  };
  return {read_file, variable, [] { return std::string(kSimulatedTrustFile); }};
}

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_NODE_SIMULATED_INPUTS_H_
