#include "docs-memory/sync/sync_metrics.h"

namespace lockstep::docs {

void WriteSyncMetrics(const SyncStatus& status, MonoTime now, edge::MetricText& text) {
  text.Counter("docs_sync_requests_total", "Requests to the hub", status.requests);
  text.Counter("docs_sync_failures_total", "Requests without an answer, or refused",
               status.failures);
  text.Counter("docs_sync_pushed_total", "Changes that the hub has judged", status.pushed);
  text.Counter("docs_sync_pulled_total", "States of documents that came from the hub",
               status.pulled);
  text.Counter("docs_sync_conflicts_pulled_total", "States that came with versions that lost",
               status.conflicts);
  text.Counter("docs_sync_reconciled_total", "Times that everything was pulled once more",
               status.reconciled);
  text.Gauge("docs_sync_caught_up", "1 if the last pull left nothing at the hub",
             status.is_caught_up);
  if (status.caught_up_at == MonoTime()) return;
  text.Gauge("docs_sync_lag_seconds", "Time since this store last had all that the hub had",
             (now - status.caught_up_at) / Seconds(1));
}

}  // namespace lockstep::docs
