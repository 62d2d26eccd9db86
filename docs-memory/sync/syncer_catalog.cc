// When the Syncer syncs indexes and policies.
#include <utility>

#include "absl/algorithm/container.h"
#include "docs-memory/sync/catalog_sync.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr Duration kCatalogCheckInterval = Seconds(1);

}  // namespace

absl::Status Syncer::ShareCatalog(Fiber& fiber, HubClient& client) {
  ASSIGN_OR_RETURN(auto notes,
                   SyncCatalog(fiber, store_, client, options_.scope, options_.timeout));
  for (const std::string& note : notes) {
    if (absl::c_linear_search(status_.not_synced, note)) continue;
    environment_.trace.Emit(runtime::TraceLevel::kWarning, "docs.sync.not_synced",
                            {{"what", note}});
  }
  status_.not_synced = std::move(notes);
  return absl::OkStatus();
}

void Syncer::KeepSharingCatalog(Fiber& fiber) {
  const auto local = [this] {
    return ShareableDefinitions(*store_.state()->catalog, options_.scope);
  };
  for (int failures = 0;;) {
    const Definitions before = local();
    if (const absl::Status shared = ShareCatalog(fiber, catalog_client_); !shared.ok()) {
      BackOff(fiber, shared, &failures);
      continue;
    }
    failures = 0;
    const MonoTime next_poll = fiber.now() + options_.live_wait;
    do {
      fiber.SleepFor(kCatalogCheckInterval);
    } while (fiber.now() < next_poll && local() == before);
  }
}

}  // namespace lockstep::docs
