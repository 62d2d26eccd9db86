#include "docs-memory/store/metrics.h"
#include "framework/edge/metric_text.h"

namespace lockstep::docs {

std::string MetricsText(const StoreStatus& status, const SyncFacts& sync, int64_t now_ms) {
  edge::MetricText text;
  WriteMetrics(status, sync, now_ms, text);
  return text.text();
}

}  // namespace lockstep::docs
