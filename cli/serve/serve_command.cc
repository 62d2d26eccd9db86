#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "cli/command.h"
#include "cli/serve/etcd_serve_flags.h"
#include "cli/serve/token_keys.h"
#include "framework/base/status_macros.h"
#include "kv/api/quota/quota.h"
#include "kv/cluster/backup.h"
#include "kv/cluster/system_node.h"
#include "kv/kv_node.h"
#include "kv/standby/standby_module.h"
#include "server/process/serve_process.h"

namespace lockstep::cli {
namespace {

constexpr char kServeFooter[] = R"(
Every flag of etcd 3.4 to 3.6 is recognized, also as an environment variable (ETCD_DATA_DIR for
--data-dir). One log line lists the flags that have no effect. Logs go to standard error, as text
on a terminal and as JSON lines elsewhere.

Examples:
  lockstep serve
  lockstep serve --name n1 --data-dir /var/lib/lockstep \
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://10.0.0.1:2379 \
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \
      --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380
  lockstep serve --config-file /etc/lockstep.yml --check-config
  lockstep serve --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://10.0.0.1:2379 \
      --cert-file n1.pem --key-file n1-key.pem --trusted-ca-file ca.pem --client-cert-auth

Exit status: 0 stopped by SIGINT or SIGTERM, or removed from its cluster; 1 the node failed or
could not start; 2 usage error.)";

class KvNodeService final : public NodeService {
 public:
  // `plan` must not outlive this object.
  absl::Status Adopt(KvServeFlags& flags, server::ServePlan& plan) {
    const kv::KvSettings& settings = flags.kv();
    ASSIGN_OR_RETURN(etcd_, flags.ResolveEtcdBlocking());
    // A parsed response of a watch takes several times its size.
    if (etcd_ && plan.memory.limit > 0) {
      etcd_->channel.limits.message_bytes_max = std::clamp<size_t>(
          plan.memory.limit / 16, 2 * limits::kRequestBytesCeiling, size_t{1} << 30);
      revision_memory_max_ = plan.memory.limit / 2;
    }
    settings_ = settings;
    config_ = plan.config;
    plan.usual_quota_bytes = kv::kDefaultQuotaBytes;
    AddTokenSettingsBlocking(settings, plan.shared_settings);
    plan.prepare = [this]() -> absl::Status {
      ASSIGN_OR_RETURN(settings_.json_tokens, ReadJsonTokensBlocking(settings_));
      return absl::OkStatus();
    };
    return absl::OkStatus();
  }

  std::string name() const override { return system::kServiceName; }
  void Configure(replica::NodeOptions& options) const override {
    kv::KvNodeOptions kv = kv::Prepare(options, settings_, config_);
    kv.awaits_etcd = etcd_.has_value();
    system::Configure(options, std::move(kv));
    if (etcd_) kv::AddEtcdStandby(options, *etcd_, revision_memory_max_);
  }

 private:
  kv::KvSettings settings_;
  replica::NodeConfig config_;
  size_t revision_memory_max_ = SIZE_MAX;  // of a standby of etcd
  std::optional<client::Settings> etcd_;   // of a standby of etcd
};

absl::StatusOr<server::ServePlan> PlanKvAgain(const KvServeFlags& running,
                                              const std::vector<std::string>& environment,
                                              server::NextProgram next) {
  KvServeFlags flags;
  flags.Retype(running, next);
  ASSIGN_OR_RETURN(server::ServePlan plan, flags.Plan(environment));
  KvNodeService service;
  RETURN_IF_ERROR(service.Adopt(flags, plan));
  RETURN_IF_ERROR(std::exchange(plan.prepare, nullptr)());
  return plan;
}

int RunServe(KvServeFlags& flags, const std::vector<std::string>& environment) {
  KvNodeService service;
  auto plan = flags.Plan(environment);
  if (plan.ok()) {
    if (const absl::Status adopted = service.Adopt(flags, *plan); !adopted.ok()) plan = adopted;
  }
  if (plan.ok()) {
    plan->plan_again = [&](server::NextProgram next) {
      return PlanKvAgain(flags, environment, next);
    };
  }
  return server::ServeProcess(plan, service,
                              [](const std::string& text) { PrintError("serve", text); });
}

}  // namespace

Command AddServe(CLI::App& root, const std::vector<std::string>& environment) {
  CLI::App* const app = root.add_subcommand("serve", "Run a node of the key-value store");
  app->footer(kServeFooter);
  auto flags = std::make_shared<KvServeFlags>();
  flags->AddTo(*app);
  return {app, [flags, environment] { return RunServe(*flags, environment); }};
}

}  // namespace lockstep::cli
