#include "docs-memory/store/metrics.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "docs-memory/store/store.h"
#include "docs-memory/store/sync_reader.h"

namespace lockstep::docs {
namespace {

void WriteCounters(const StoreCounters& counters, edge::MetricText& text) {
  text.Counter("docs_inserted_total", "Documents inserted", counters.inserted);
  text.Counter("docs_modified_total", "Documents modified", counters.modified);
  text.Counter("docs_deleted_total", "Documents deleted", counters.deleted);
  text.Counter("docs_refused_total", "Operations refused", counters.refused);
  text.Counter("docs_write_groups_total", "Groups of operations that were written together",
               counters.groups);
  text.Histogram("docs_write_latency_us", "Microseconds from a write's call to its answer",
                 counters.latencies);
}

void WriteIndexes(const Catalog& catalog, edge::MetricText& text) {
  std::map<IndexState, uint64_t> counts{
      {IndexState::kBuilding, 0}, {IndexState::kReady, 0}, {IndexState::kFailed, 0}};
  for (const auto& [name, info] : catalog.collections) {
    for (const IndexDefinition& index : info->indexes) ++counts[index.state];
  }
  for (const auto& [state, count] : counts) {
    text.Gauge("docs_indexes", "Indexes of all collections", count,
               {{"state", std::string(NameOf(state))}});
  }
}

// Pending, dead letters, conflicts, and how far this store is behind its hub.
void WriteSync(const SyncState& state, const SyncFacts& facts, int64_t now_ms,
               edge::MetricText& text) {
  text.Counter("docs_sync_dead_letters_total", "Changes that the hub has refused", state.rejected);
  text.Gauge("docs_sync_pending", "Changes that wait for the hub", state.queued);
  text.Gauge("docs_sync_conflicts", "Documents with versions that lost", facts.conflicts);
  text.Gauge("docs_sync_checkpoint", "The hub's sequence up to which everything was pulled",
             state.checkpoint);
  text.Gauge("docs_sync_reconciling", "1 while everything is pulled once more", state.reconciling);
  const int64_t waits = facts.oldest_queued_ms == 0 ? 0 : now_ms - facts.oldest_queued_ms;
  text.Gauge("docs_sync_oldest_pending_ms", "How long the oldest change has waited for the hub",
             std::max<int64_t>(waits, 0));
  text.Gauge("docs_sync_clock_offset_ms", "The hub's time less this store's",
             state.clock_offset_ms);
}

}  // namespace

void WriteMetrics(const StoreStatus& status, const SyncFacts& sync, int64_t now_ms,
                  edge::MetricText& text) {
  WriteCounters(status.counters, text);
  text.Counter("docs_log_syncs_total", "Data syncs of the log", status.log_syncs);
  text.Gauge("docs_sequence", "The last write", status.state.sequence);
  text.Gauge("docs_history_from", "The first write that history still tells",
             status.state.history_from);
  text.Gauge("docs_audit_records", "Records of the audit trail", status.state.audit.count);
  text.Gauge("docs_queued_writes", "Operations that wait for the writer", status.queued);
  text.Gauge("docs_log_bytes", "What the log keeps for a restart", status.log_bytes);
  text.Gauge("docs_rows_bytes", "What the rows take on disk and in memory", status.rows_bytes);
  text.Gauge("docs_read_only", "1 if the store takes no writes until it is reopened",
             !status.health.ok());
  if (status.catalog != nullptr) WriteIndexes(*status.catalog, text);
  if (status.state.sync.scope != nullptr) WriteSync(status.state.sync, sync, now_ms, text);
}

}  // namespace lockstep::docs
