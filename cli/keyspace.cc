#include "cli/keyspace.h"

#include <CLI/CLI.hpp>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/client_settings.h"
#include "cli/printed_text.h"
#include "framework/node/config/urls.h"
#include "kv/cluster/catalog.h"
#include "kv/cluster/proto/admin.pb.h"

namespace lockstep::cli {
namespace {

constexpr char kDirectPortAdvice[] =
    "leave out --keyspace and give the keyspace's own port in --endpoints";

absl::StatusOr<std::vector<std::string>> KeyspaceEndpoints(const admin::v1::StatusResponse& status,
                                                           const std::string& keyspace,
                                                           const std::vector<std::string>& main) {
  std::string known = kPartitionsKeyspace;
  for (const admin::v1::StatusResponse::Group& group : status.groups()) {
    if (!group.keyspace().empty()) absl::StrAppend(&known, ", ", group.keyspace());
    if (group.keyspace() != keyspace) continue;
    if (group.port_offset() == 0) {
      return absl::FailedPreconditionError("the keyspace " + keyspace +
                                           " has no port: see lockstep admin config list");
    }
    auto endpoints = replica::ShiftPorts(main, static_cast<int>(group.port_offset()));
    if (!endpoints.empty()) return endpoints;
    return absl::FailedPreconditionError(
        absl::StrCat("the keyspace's port offset fits no endpoint: ", kDirectPortAdvice));
  }
  return absl::NotFoundError(
      absl::StrCat("there is no keyspace ", GoQuote(keyspace), ": choose one of ", known));
}

}  // namespace

void AddKeyspaceFlag(CLI::App& app, std::string& keyspace, const char* by_default) {
  app.add_option("--keyspace", keyspace,
                 absl::StrCat("main, partitions or another keyspace's name (default: "
                              "$LOCKSTEP_KEYSPACE or ",
                              by_default, ")"))
      ->group(kConnectionOptions);
}

int EnterEtcdKeyspace(const std::string& what, const std::string& keyspace,
                      ClientOptions& options) {
  if (keyspace.empty() || keyspace == system::kMainKeyspace) return kExitOk;
  if (keyspace == kPartitionsKeyspace) {
    PrintError(what,
               "this command needs an etcd keyspace, such as --keyspace main. The partitions have "
               "get, put, delete, range, batch and txn begin");
    return kExitUsage;
  }
  return RunClient(what, options, [&](Fiber& fiber, Client& client) -> int {
    const Client::Answer answer = client.Ask(fiber, "/lockstep.admin.v1.Admin/Status",
                                             admin::v1::Empty(), Client::Retry::kUntilAnswer);
    admin::v1::StatusResponse status;
    if (!answer.ok() || !status.ParseFromString(answer.last.response)) {
      PrintError(what, absl::StrCat("cannot look up the keyspace ", GoQuote(keyspace), " in main (",
                                    answer.failures, "): ", kDirectPortAdvice));
      return answer.ok() ? kExitFailed : ExitCodeOf(answer);
    }
    const auto endpoints = KeyspaceEndpoints(status, keyspace, client.endpoints());
    if (!endpoints.ok()) {
      PrintError(what, std::string(endpoints.status().message()));
      return kExitFailed;
    }
    options.endpoints = *endpoints;
    options.discovery_domain.clear();
    // The user is prompted only once.
    options.password = client.options().password;
    return kExitOk;
  });
}

}  // namespace lockstep::cli
