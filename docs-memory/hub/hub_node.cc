#include "docs-memory/hub/hub_node.h"

#include <memory>
#include <optional>
#include <utility>

#include "docs-memory/hub/hub_epoch.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/token.h"
#include "framework/node/machine_upgrade.h"
#include "framework/recovery/restored_groups.h"

namespace lockstep::docs {

void ConfigureHub(replica::NodeOptions& options, const HubServiceOptions& service) {
  options.make_machine = [] { return std::make_unique<HubMachine>(); };
  options.make_http = [service](replica::GroupClient& client, runtime::Environment& environment) {
    return std::make_unique<HubService>(client, environment, service);
  };
  replica::AddFirstMachineUpgrade(options);
  options.backup.service = kHubServiceName;
  options.backup.authorize_http =
      [admin = service.admin_token_hash](
          Fiber&, const edge::HttpRequest& request) -> std::optional<edge::HttpResponse> {
    if (!admin.empty() && EqualSecrets(TokenHash(TokenOf(request)), admin)) return std::nullopt;
    edge::HttpResponse refusal = edge::PlainText(401, "a backup takes the administrator's token\n");
    refusal.headers.Add("WWW-Authenticate", "Bearer");
    return refusal;
  };
  options.backup.finish_restore = [group = options.group](Fiber& fiber,
                                                          replica::RestoredGroups& groups) {
    auto transaction = groups.Rows(group).Begin();
    SetHubEpoch(groups.cluster().value() >> 1, *transaction);
    return replica::CommitWaiting(fiber, groups.Rows(group), std::move(transaction));
  };
}

}  // namespace lockstep::docs
