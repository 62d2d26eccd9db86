#include "server/memory/node_memory.h"

#include <sys/resource.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "framework/base/limits.h"
#include "lockstep/module.h"

namespace lockstep::server {
namespace {

// Tables get half of the descriptors that client connections leave.
size_t OpenTablesMax(const MemoryPlan& plan, size_t connections) {
  rlimit files{};
  if (!plan.owns_process || getrlimit(RLIMIT_NOFILE, &files) != 0) return 0;
  const uint64_t spare = files.rlim_cur - std::min<uint64_t>(files.rlim_cur, connections);
  return std::min(plan.open_tables(), spare / 2 / plan.shards);
}

class MemoryMetrics final : public Module {
 public:
  MemoryMetrics(const ModuleHost& /*host*/, uint64_t limit,
                std::shared_ptr<store::BlockCache> cache, std::map<std::string, uint64_t> budgets)
      : limit_(limit), cache_(std::move(cache)), budgets_(std::move(budgets)) {}

  void WriteMetrics(Fiber& /*fiber*/, edge::MetricText& text) override {
    text.Gauge("lockstep_memory_limit_bytes", "The value of --memory-limit", limit_);
    text.Gauge("lockstep_block_cache_bytes", "Memory in the block cache", cache_->used_bytes());
    budgets_["block_cache"] = cache_->capacity();
    for (const auto& [part, bytes] : budgets_) {
      text.Gauge("lockstep_memory_budget_bytes", "Memory that one part of the node may use", bytes,
                 {{"part", part}});
    }
  }

 private:
  const uint64_t limit_;
  const std::shared_ptr<store::BlockCache> cache_;
  std::map<std::string, uint64_t> budgets_;
};

}  // namespace

void SetBudgets(const MemoryPlan& plan, replica::NodeOptions& options) {
  if (plan.limit == 0) return;
  options.log_bytes_retained = plan.log_retained();
  options.log_bytes_max = limits::kLogFull * plan.log_retained();
  options.log.kept_bytes_max = std::max(options.log.kept_bytes_max, options.log_bytes_max);
  options.http_port.request_bytes_max = plan.requests();
  edge::GrpcServerOptions& port = options.client_port;
  port.limits.request_bytes_max = plan.requests();
  port.budget.request_bytes_max = plan.requests();
  // A request that waits for memory holds one window, and a few hundred should fit.
  port.limits.stream_window_bytes = static_cast<int>(std::clamp<uint64_t>(
      plan.requests() / 384, edge::kStreamWindowBytes / 4, edge::kStreamWindowBytes));
  port.budget.response_bytes_max = plan.responses();
  port.budget.overflow_bytes_max = plan.large_responses();
  // One client must not fill the budget, nor one response its client's part.
  port.queued_bytes_max = plan.responses() / 4;
  port.limits.counted_bytes_max = port.queued_bytes_max / 4;
  edge::StreamLimits& streams = port.budget.streams;
  streams.calls_max = std::min<size_t>(streams.calls_max, plan.streams());
  streams.fibers_max = std::min<size_t>(streams.fibers_max, plan.connections());
}

NodeMemory::NodeMemory(const MemoryPlan& plan, runtime::Trace& trace)
    : plan_(plan), cache_(std::make_shared<store::BlockCache>(plan.block_cache())) {
  if (plan.owns_process && plan.limit > plan.allowed) {
    trace.Emit(runtime::TraceLevel::kWarning, "memory.not_available",
               {{"limit_bytes", plan.limit},
                {"available_bytes", plan.allowed},
                {"advice", "give the process more memory, or lower --memory-limit"}});
  }
  if (!IsResidentSizeOurs(plan)) return;
  governor_.emplace(plan, *cache_, [&trace, limit = plan.limit](uint64_t resident) {
    trace.Emit(runtime::TraceLevel::kWarning, "memory.limit_exceeded",
               {{"limit_bytes", limit},
                {"resident_bytes", resident},
                {"advice", "raise --memory-limit; see docs/operations/memory.md"}});
  });
}

store::RocksStoreOptions NodeMemory::StoreOptions(const replica::NodeOptions& options) const {
  store::RocksStoreOptions rocks;
  rocks.shared_cache = cache_;
  rocks.write_buffer_bytes = plan_.write_buffer();
  rocks.open_files = OpenTablesMax(plan_, options.client_connections_max);
  rocks.reads_inline = true;
  return rocks;
}

void NodeMemory::AddMetrics(replica::NodeOptions& options) const {
  const edge::GrpcBudgetLimits& port = options.client_port.budget;
  const std::map<std::string, uint64_t> budgets = {
      {"memtables", plan_.shards * store::kWriteBuffersMax * plan_.write_buffer()},
      {"log", plan_.shards * limits::kLogHeldMax * options.log_bytes_retained},
      {"requests", port.request_bytes_max},
      {"responses", port.response_bytes_max},
      {"small_responses", port.response_bytes_max},
      {"lists", port.large_bytes_max()},
      {"large_responses", port.overflow_bytes_max}};
  AddModule<MemoryMetrics>(options, plan_.limit, cache_, budgets);
}

}  // namespace lockstep::server
