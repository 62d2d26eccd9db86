// What a store's syncing has come to, for Prometheus.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_SYNC_METRICS_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_SYNC_METRICS_H_

#include "docs-memory/sync/syncer.h"
#include "framework/edge/metric_text.h"

namespace lockstep::docs {

// Beside WriteMetrics of the store, which tells what waits. The lag is the time since this store
// last knew to have everything that the hub had; there is none before it ever did.
void WriteSyncMetrics(const SyncStatus& status, MonoTime now, edge::MetricText& text);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_SYNC_METRICS_H_
