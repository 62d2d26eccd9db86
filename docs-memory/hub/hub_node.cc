#include "docs-memory/hub/hub_node.h"

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/hub_epoch.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/page_budget.h"
#include "docs-memory/hub/suspended_tokens.h"
#include "docs-memory/hub/token.h"
#include "framework/base/status_macros.h"
#include "framework/members/history_keeper.h"
#include "framework/node/machine_upgrade.h"
#include "framework/recovery/restored_groups.h"

namespace lockstep::docs {
namespace {

absl::Status FinishHubRestore(GroupId group, bool keeps_tokens, Fiber& fiber,
                              replica::RestoredGroups& groups) {
  auto transaction = groups.Rows(group).Begin();
  SetHubEpoch(groups.cluster().value() >> 1, *transaction);
  if (keeps_tokens || groups.AgreedVersion(group) < replica::kHistoriesVersion) {
    groups.Report("tokens that were revoked after the backup work again: revoke them once more");
  } else {
    ASSIGN_OR_RETURN(const int64_t count, SetSuspended(fiber, "", true, *transaction));
    if (count > 0) {
      groups.Report(absl::StrCat("all tokens (", count,
                                 ") are suspended, because later revocations are lost: repeat "
                                 "those, and then run `lockstep docs token --reinstate-all`"));
    }
  }
  return replica::CommitWaiting(fiber, groups.Rows(group), std::move(transaction));
}

}  // namespace

void ConfigureHub(replica::NodeOptions& options, const HubServiceOptions& service) {
  options.make_machine = [] { return std::make_unique<HubMachine>(); };
  const size_t page_bytes = options.client_port.budget.large_bytes_max();
  options.make_http = [service, page_bytes](replica::GroupClient& client,
                                            runtime::Environment& environment) {
    return std::make_unique<PageBudget>(std::make_unique<HubService>(client, environment, service),
                                        page_bytes, service.read_timeout);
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
  options.backup.finish_restore =
      std::bind_front(FinishHubRestore, options.group, /*keeps_tokens=*/false);
}

void KeepTokensAtRestore(replica::NodeOptions& options) {
  options.backup.finish_restore =
      std::bind_front(FinishHubRestore, options.group, /*keeps_tokens=*/true);
  // Members that were restored without it have other rows, and must be refused.
  options.cluster = replica::RestoredCluster(options.cluster, "tokens");
}

}  // namespace lockstep::docs
