// The hub's gate: its tokens and routes, for framework/access.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_GATE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_GATE_H_

#include <memory>

#include "docs-memory/hub/hub_service.h"

namespace lockstep::docs {

// Stands before all routes, also those of backups and admin calls. Borrows the environment, the
// options, the service and `next`, which has the words for refusals.
std::unique_ptr<edge::HttpHandler> MakeHubGate(Group group, runtime::Environment& environment,
                                               const HubServiceOptions& options,
                                               HubService& service, edge::HttpHandler& next);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_GATE_H_
