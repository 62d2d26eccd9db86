#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>

#include "absl/status/statusor.h"
#include "cli/command.h"
#include "cli/serve.h"
#include "cli/serve_flags.h"
#include "cli/serve_plan.h"

namespace lockstep::cli {
namespace {

constexpr char kServeFooter[] = R"(
Every flag of etcd 3.4 to 3.6 is accepted, also as the variable ETCD_UPPER_SNAKE; those that have no
effect here are named in one line of the log. Its lines are JSON, on standard error.

Examples:
  lockstep serve
  lockstep serve --name n1 --data-dir /var/lib/lockstep \
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://10.0.0.1:2379 \
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \
      --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380
  lockstep serve --config-file /etc/lockstep.yml --check-config
  lockstep serve --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://10.0.0.1:2379 \
      --cert-file n1.pem --key-file n1-key.pem --trusted-ca-file ca.pem --client-cert-auth

Exit status: 0 stopped by SIGINT or SIGTERM, or removed from its cluster; 1 the node cannot start or go on; 2 bad flags.)";

int RunServe(ServeFlags& flags, const std::vector<std::string>& environment) {
  if (const absl::Status read = flags.Resolve(environment); !read.ok()) {
    PrintError("serve", std::string(read.message()));
    return kExitUsage;
  }
  const auto plan = PlanOf(flags.settings(), ".lockstep");
  if (!plan.ok()) {
    PrintError("serve", std::string(plan.status().message()));
    return kExitUsage;
  }
  if (flags.settings().check_config) {
    PrintOpenPorts(plan->open_ports);
    std::printf("%s", Describe(*plan).c_str());
    return kExitOk;
  }
  const absl::Status served = Serve(*plan);
  if (served.ok()) return kExitOk;
  PrintError("serve", std::string(served.message()));
  return kExitFailed;
}

}  // namespace

Command AddServe(CLI::App& root, const std::vector<std::string>& environment) {
  CLI::App* const app = root.add_subcommand("serve", "Run a node until it is told to stop");
  app->footer(kServeFooter);
  auto flags = std::make_shared<ServeFlags>();
  flags->AddTo(*app);
  return {app, [flags, environment] { return RunServe(*flags, environment); }};
}

}  // namespace lockstep::cli
