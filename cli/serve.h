// Serve: one node, from its configuration to its end.
#ifndef LOCKSTEP_CLI_SERVE_H_
#define LOCKSTEP_CLI_SERVE_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "cli/client.h"
#include "cli/open_ports.h"
#include "framework/node/config/node_config.h"
#include "framework/runtime/trace.h"
#include "kv/kv_settings.h"
#include "system/backup.h"

namespace lockstep::cli {

struct ServePlan final {
  replica::NodeConfig config;
  kv::KvSettings kv;
  std::string data_dir;
  std::string wal_dir;  // "": where the data directory has its log (log_place.h)
  runtime::TraceLevel log_level = runtime::TraceLevel::kInfo;
  std::vector<std::string> log_outputs{"stderr"};  // of ParseLogOutputs
  std::vector<std::string> ignored;                // flags that were given and have no effect
  std::vector<OpenPort> open_ports;
  std::optional<ClientOptions> join;  // how to reach the cluster of --join
  // What the node serves, if not etcd's API.
  std::function<void(replica::NodeOptions&)> configure;
  std::string service = system::kServiceName;  // as `configure` sets it in BackupOptions
  bool forces_new_cluster = false;
};

// Blocks until SIGINT or SIGTERM (OK: leadership handed over, calls drained), until this member is
// removed from its cluster (OK as well: who restarts what fails has nothing to restart) or until
// the node cannot go on. A second signal ends it without draining.
absl::Status Serve(const ServePlan& plan);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SERVE_H_
