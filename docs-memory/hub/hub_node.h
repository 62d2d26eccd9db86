// The hub as a replicated node: what a composer sets in replica::NodeOptions.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_NODE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_NODE_H_

#include "docs-memory/hub/hub_service.h"
#include "framework/node/node.h"

namespace lockstep::docs {

// BackupOptions::service of a hub.
inline constexpr char kHubServiceName[] = "hub";

// Sets make_machine, make_http and backup.
void ConfigureHub(replica::NodeOptions& options, const HubServiceOptions& service);

// After ConfigureHub: a restore with these options suspends no token (suspended_tokens.h).
void KeepTokensAtRestore(replica::NodeOptions& options);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_NODE_H_
