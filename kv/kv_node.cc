#include "kv/kv_node.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/limits.h"
#include "framework/node/group_client.h"
#include "framework/node/machine_upgrade.h"
#include "kv/api/errors.h"
#include "kv/api/large_reads.h"
#include "kv/api/quota/raised_alarms.h"
#include "kv/api/request_size.h"
#include "kv/api/services.h"
#include "kv/api/threads/thread_services.h"
#include "kv/auto_compaction.h"
#include "kv/etcd_metrics.h"
#include "kv/http_side.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/kv_machine.h"

namespace lockstep::kv {
namespace {

void WriteMemoryBudgets(const KvNodeOptions& kv, edge::MetricText& text) {
  for (const auto& [part, bytes] : {std::pair("watches", kv.service.watch_limits.bytes_max),
                                    std::pair("recent_keys", kv.recent_keys_bytes),
                                    std::pair("one_response", kv.responses.bytes_max)}) {
    text.Gauge("lockstep_memory_budget_bytes", "Memory that one part of the node may use", bytes,
               {{"part", part}});
  }
}

// What the state has raised, whoever did; of old if this node lags behind.
std::vector<std::string> NamesOfRaisedAlarms(Fiber& fiber, Caller& caller) {
  etcdserverpb::AlarmResponse raised;
  std::vector<std::string> names;
  if (!GetRaisedAlarms(fiber, caller, {}, Caller::LocalDeadline(fiber), raised).ok()) return names;
  for (const etcdserverpb::AlarmMember& alarm : raised.alarms()) {
    names.push_back(etcdserverpb::AlarmType_Name(alarm.alarm()));
  }
  return names;
}

}  // namespace

void Configure(replica::NodeOptions& options, KvNodeOptions kv) {
  options.client_port.limits.busy_text = std::string(kTooManyRequests.text);
  options.make_machine = [limits = kv.responses, recent_bytes = kv.recent_keys_bytes] {
    return std::make_unique<KvMachine>(limits, recent_bytes);
  };
  options.alarms = [kv](Fiber& fiber, replica::GroupClient& client,
                        runtime::Environment& environment) {
    Caller caller(client, environment, kv.cluster, kv.service);
    return NamesOfRaisedAlarms(fiber, caller);
  };
  // For the metrics, while there are any. (Both are called on one thread.)
  const auto running = std::make_shared<std::weak_ptr<Services>>();
  options.add_services = [kv, running](edge::GrpcRegistry& registry, replica::GroupClient& client,
                                       runtime::Environment& environment) {
    ServiceOptions service = kv.service;
    service.watch_limits.pool = std::make_shared<edge::SharedCount>();
    service.large_reads =
        std::make_shared<LargeReads>(kv.streamed_bytes_max, kv.responses.bytes_max);
    const auto services = std::make_shared<Services>(client, environment, kv.cluster, service);
    services->Register(registry, services);
    ServeOnClientThreads(registry, *services, {kv.cluster, service, kv.responses});
    *running = services;
  };
  options.add_metrics = [kv, running](Fiber& fiber, replica::GroupClient& client,
                                      runtime::Environment& environment,
                                      const edge::GrpcRegistry& calls, edge::MetricText& text) {
    WriteMemoryBudgets(kv, text);
    Caller caller(client, environment, kv.cluster, kv.service);
    const auto services = running->lock();
    const size_t watches = services != nullptr ? services->watches() : 0;
    WriteEtcdMetrics(fiber, caller, kv.service, calls, watches, text, services.get());
  };
  if (kv.compaction.is_on() || kv.corruption_check.is_on()) {
    options.upkeep = [kv](Fiber& fiber, replica::GroupClient& client,
                          runtime::Environment& environment) {
      Caller caller(client, environment, kv.cluster, kv.service);
      if (!kv.compaction.is_on()) return RunCorruptionChecks(fiber, caller, kv.corruption_check);
      fiber::Scope checks(fiber.scheduler());
      if (kv.corruption_check.is_on()) {
        checks.Spawn("kv.corruption_check",
                     [&](Fiber& one) { RunCorruptionChecks(one, caller, kv.corruption_check); });
      }
      RunAutoCompaction(fiber, caller, kv.compaction);
    };
  }
  replica::AddFirstMachineUpgrade(options);
  options.add_pages = [kv](edge::HttpRegistry& pages, replica::GroupClient&,
                           runtime::Environment&) { AddPages(pages, kv.service.version); };
  options.make_http_beside = [kv](edge::GrpcServer& server, edge::HttpHandler& pages) {
    return MakeHttpSide(server, pages, kv.gateway, kv.http_access);
  };
}

namespace {

// What is held for clients grows with the largest request: some of them are served at a time.
void AllowRequests(replica::NodeOptions& options, size_t bytes) {
  if (bytes <= limits::kRequestBytesMax) return;
  edge::GrpcServerOptions& port = options.client_port;
  const size_t message_bytes = bytes + limits::kGrpcOverheadBytes;
  port.limits.message_bytes_max = message_bytes;
  port.limits.request_bytes_max = std::max(port.limits.request_bytes_max, 8 * message_bytes);
  port.budget.message_bytes_max = message_bytes;
  port.budget.request_bytes_max = std::max(port.budget.request_bytes_max, 8 * message_bytes);
  options.proposals.largest_bytes = message_bytes;
  // (As JSON a request is a third larger, and its names come on top.)
  edge::HttpServerOptions& http = options.http_port;
  http.limits.body_bytes_max = std::max(http.limits.body_bytes_max, 2 * message_bytes);
  http.request_bytes_max = std::max(http.request_bytes_max, 8 * message_bytes);
}

void ShareMemory(uint64_t memory_bytes, KvNodeOptions& kv) {
  if (memory_bytes == 0) return;
  WatchLimits& watches = kv.service.watch_limits;
  watches.bytes_max = memory_bytes / 16;
  watches.client_bytes_max = std::min(watches.client_bytes_max, watches.bytes_max / 2);
  kv.recent_keys_bytes = std::bit_floor(std::min<size_t>(memory_bytes / 16, RecentKeys::kBytesMax));
}

void SetClientPort(const KvSettings& settings, replica::NodeOptions& options) {
  options.measures_calls = settings.metrics == "extensive";
  edge::GrpcServerOptions& port = options.client_port;
  port.budget.overflow_bytes_max =
      std::min(port.budget.overflow_bytes_max, ResponseBytesMax(settings) / 2);
  if (settings.max_concurrent_streams > 0) {
    constexpr int64_t kMax = std::numeric_limits<uint32_t>::max();
    port.limits.concurrent_calls_max =
        static_cast<uint32_t>(std::min(settings.max_concurrent_streams, kMax));
  }
  // (As Go's servers, not more often than every second.)
  if (settings.keepalive_interval > Duration(0)) {
    port.keepalive_interval = std::max(settings.keepalive_interval, Duration(Seconds(1)));
  }
  if (settings.keepalive_timeout > Duration(0)) port.keepalive_timeout = settings.keepalive_timeout;
}

}  // namespace

KvNodeOptions Prepare(replica::NodeOptions& options, const KvSettings& settings,
                      const replica::NodeConfig& config) {
  const size_t request_bytes_max = RequestBytesMax(settings);
  AllowRequests(options, request_bytes_max);
  SetClientPort(settings, options);
  KvNodeOptions kv;
  kv.cluster = options.cluster;
  kv.service.request_timeout =
      Seconds(5) + 2 * static_cast<int64_t>(options.raft.election_ticks) * options.tick;
  // One and a half elections, rounded up as etcd does.
  const Duration election = static_cast<int64_t>(options.raft.election_ticks) * options.tick;
  kv.service.lease_ttl_min = (election * 3 / 2 + Seconds(1) - Nanoseconds(1)) / Seconds(1);
  kv.service.election_timeout = election;
  kv.service.request_bytes_max = request_bytes_max;
  kv.service.watch_fragment_bytes = request_bytes_max + limits::kGrpcOverheadBytes;
  kv.responses.bytes_max = ResponseBytesMax(settings);
  if (settings.max_response_bytes > 0) kv.streamed_bytes_max = kv.responses.bytes_max;
  kv.service.watch_limits.revision_bytes_max = kv.responses.bytes_max;
  ShareMemory(settings.memory_bytes, kv);
  kv.service.txn_ops_max = static_cast<int>(settings.max_txn_ops);
  kv.service.quota_bytes = settings.quota_backend_bytes;
  kv.service.watch_notice_interval = WatchNoticeInterval(settings).value();  // (Check has passed.)
  kv.service.token_ttl = Seconds(settings.auth_token_ttl);
  kv.service.json_tokens = settings.json_tokens;
  kv.service.has_audit_log = settings.audit_log;
  kv.service.user_rate_max = settings.user_rate_limit;
  kv.service.user_space_max = settings.user_space_limit;
  kv.service.bcrypt_cost = BcryptCost(settings);
  kv.service.disk_reserve_bytes = options.disk_reserve_bytes;
  kv.service.peer_scheme = std::string(config.peer_scheme());
  kv.compaction = CompactionPolicyOf(settings).value();             // (Check has passed.)
  kv.corruption_check = CorruptionCheckPolicyOf(settings).value();  // (The same.)
  kv.gateway = {settings.enable_grpc_gateway, static_cast<size_t>(settings.max_concurrent_streams)};
  kv.gateway.values_max = RequestFieldsMax(kv.service.txn_ops_max);
  kv.http_access = ParseHttpAccess(settings.cors, settings.host_whitelist).value();  // (Checked.)
  return kv;
}

void Configure(replica::NodeOptions& options, const KvSettings& settings,
               const replica::NodeConfig& config) {
  Configure(options, Prepare(options, settings, config));
}

}  // namespace lockstep::kv
