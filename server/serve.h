// Serve: one node, from its configuration to its end.
#ifndef LOCKSTEP_SERVER_SERVE_H_
#define LOCKSTEP_SERVER_SERVE_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/backups/log/restore_point.h"
#include "framework/backups/scheduler.h"
#include "framework/encryption/directory_keys.h"
#include "framework/node/config/node_config.h"
#include "framework/runtime/trace.h"
#include "framework/telemetry/options.h"
#include "lockstep/node.h"
#include "lockstep/node_service.h"
#include "net/json_trace.h"
#include "net/loop.h"
#include "server/admin/admin_guard.h"
#include "server/admin/client.h"
#include "server/config/next_program.h"
#include "server/config/open_ports.h"
#include "server/memory/memory_plan.h"

namespace lockstep::server {

struct ServePlan {
  replica::NodeConfig config;
  std::string data_dir;
  std::string wal_dir;  // "": where the data directory has its log (log_place.h)
  encryption::MasterKeys master_keys;
  std::string encryption_key_file;  // of `master_keys.current`
  bool is_encrypted = false;  // at rest; a node serves only once all its files are as this says
  runtime::TraceLevel log_level = runtime::TraceLevel::kInfo;
  net::LogFormat log_format = net::LogFormat::kJson;
  telemetry::Options telemetry;
  MemoryPlan memory;
  std::vector<std::string> log_outputs{"stderr"};  // of ParseLogOutputs
  std::vector<std::string> ignored;                // flags that were given and have no effect
  std::vector<OpenPort> open_ports;
  std::optional<ClientOptions> join;  // how to reach the cluster of --join
  std::optional<AdminAccess> admin;   // none: the service guards the admin methods itself
  Node::Options::Machine machine;     // overrides the service's choices
  // Runs right before the node starts, to read the service's own files. An error ends the start.
  std::function<absl::Status()> prepare;
  bool is_state_auto = false;  // --initial-cluster-state auto; `join` is set
  backups::SchedulerOptions backup_schedules;
  uint32_t client_threads = 0;
  bool forces_new_cluster = false;
  bool holds_outbox = false;  // BackupOptions
  bool fences_out_etcd = false;
  bool only_checks = false;                            // --check-config
  std::map<std::string, std::string> shared_settings;  // ServeSettings
  std::string backup_key_file;                         // of `backup_schedules.key`
  bool checks_restart = false;                         // --check-restart; `only_checks` is set
  // Makes the plan anew from the same flags, and reads what `prepare` does. It changes nothing that
  // the running node uses, and runs on another thread. Null: the node rehearses no restart.
  std::function<absl::StatusOr<ServePlan>(NextProgram)> plan_again;
  int64_t usual_quota_bytes = 0;  // the service's, if --quota-backend-bytes is 0; 0: none
  // With it, the location of a backup names a log archive.
  std::optional<backups::RestorePoint> restore_point;
  std::string standby_of{};           // a target's URL, which ends with '/'; empty: no standby
  bool standby_purges_files = false;  // Standby::Parts
};

// What differs between a node that owns its process and an embedded one.
class NodeOwner {
 public:
  virtual ~NodeOwner() = default;
  // Makes the last changes to the options.
  virtual void Adjust(replica::NodeOptions& options) = 0;
  // Shard 0's loop is about to run. Call `stop` on it: once to drain, again to end at once.
  virtual void Attach(net::Loop& loop, std::function<void()> stop) = 0;
  // The loop has ended and is about to be destroyed.
  virtual void Detach() {}
};

// The options of the plan and the service, without the stores.
replica::NodeOptions NodeOptionsOf(const ServePlan& plan, const NodeService& service);

// Blocks until the owner stops the node (OK: leadership handed over, calls drained), until this
// member is removed from its cluster (OK as well: who restarts what fails has nothing to restart)
// or until the node cannot go on.
absl::Status RunMember(ServePlan plan, const NodeService& service, NodeOwner& owner);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_SERVE_H_
