// From flags to what a node is run with.
#ifndef LOCKSTEP_SERVER_CONFIG_SERVE_PLAN_H_
#define LOCKSTEP_SERVER_CONFIG_SERVE_PLAN_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "server/config/host_inputs.h"
#include "server/config/serve_settings.h"
#include "server/serve.h"

namespace lockstep::server {

// What every plan needs to know of its host.
struct HostFacts final {
  MemorySupply memory;
  uint32_t cores = 1;
  std::optional<replica::Identity> identity{};  // of the data directory
  HostInputs inputs{};
};

// Those of this machine. Blocks.
HostFacts ReadHostFactsBlocking(const ServeSettings& settings, const std::string& ending);

// `ending`: of the data directory, if none was named. INVALID_ARGUMENT names the flag.
absl::StatusOr<ServePlan> PlanOf(const ServeSettings& settings, const std::string& ending);
// The same for a given host. Beside that, it reads only the master keys and DNS records that the
// settings name.
absl::StatusOr<ServePlan> PlanOf(const ServeSettings& settings, const std::string& ending,
                                 const HostFacts& host);

// Whether the source of a standby is etcd, and not a log archive.
inline bool NamesEtcd(const std::string& source) {
  return source.starts_with("http://") || source.starts_with("https://");
}

// For --check-config: who this member is, and what has no effect.
std::string Describe(const ServePlan& plan);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_SERVE_PLAN_H_
