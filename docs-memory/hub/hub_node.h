// The hub as a module of a node.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_NODE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_NODE_H_

#include "docs-memory/hub/hub_service.h"
#include "lockstep/module.h"

namespace lockstep::docs {

// BackupOptions::service of a hub.
inline constexpr char kHubServiceName[] = "hub";

// Adds the module. With `keeps_tokens`, a restore suspends no token (suspended_tokens.h).
void ConfigureHub(replica::NodeOptions& options, const HubServiceOptions& service,
                  bool keeps_tokens = false);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_NODE_H_
