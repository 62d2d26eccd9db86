#include "kv/kv_node.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/early_warning.h"
#include "framework/base/limits.h"
#include "framework/health/report.h"
#include "framework/node/group_client.h"
#include "kv/api/errors.h"
#include "kv/api/large_reads.h"
#include "kv/api/quota/raised_alarms.h"
#include "kv/api/request_size.h"
#include "kv/api/services.h"
#include "kv/api/threads/thread_services.h"
#include "kv/api/top_viewer.h"
#include "kv/auto_compaction.h"
#include "kv/etcd_metrics.h"
#include "kv/http_side.h"
#include "kv/keyspace_conditions.h"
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

void ExamineWatches(size_t bytes, size_t bytes_max, std::vector<Condition>& found) {
  if (!base::IsNearLimit(bytes, bytes_max)) return;
  found.push_back(
      {Condition::Severity::kWarning,
       "watches_low",
       absl::StrCat("its clients' watches take ", health::ShownBytes(static_cast<int64_t>(bytes)),
                    " of ", health::ShownBytes(static_cast<int64_t>(bytes_max)),
                    ", and it cancels those beyond"),
       {{"Find the clients that leave watches open, or spread them over more members.",
         "lockstep top"},
        {"If they need so many, restart it with a higher --memory-limit.", "", true}}});
}

Condition StandbyCondition() {
  return {Condition::Severity::kWarning,
          "standby",
          "this cluster is a standby of etcd, or was restored from a backup of one, so it refuses "
          "writes",
          {{"Examine it. Each member needs --standby-of for that.", "lockstep standby status"},
           {"If etcd is gone for good, run `lockstep standby promote --force` with etcd's URL."}},
          /*is_of_cluster=*/true};
}

class KvModule final : public Module {
 public:
  KvModule(const ModuleHost& host, KvNodeOptions kv)
      : group_(host.group), environment_(host.environment), kv_(std::move(kv)) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddAlarms([this](Fiber& fiber) { return NamesOfRaisedAlarms(fiber, caller_); });
    checks.AddReadyCheck("standby", [this](Fiber& fiber) {
      return caller_.IsStandby(fiber) ? absl::UnavailableError("this cluster is a standby of etcd")
                                      : absl::NotFoundError("this cluster is no standby of etcd");
    });
    checks.AddConditions([this](Fiber& fiber, std::vector<Condition>& found) {
      if (caller_.IsStandby(fiber)) found.push_back(StandbyCondition());
      if (services_) examiner_.Examine(fiber, services_->space(), found);
      if (services_) services_->gate().ExamineAuditLog(found);
      ExamineWatches(watch_bytes_->value(), kv_.service.watch_limits.bytes_max, found);
    });
  }
  void AddPages(edge::HttpRegistry& pages) override { kv::AddPages(pages, kv_.service.version); }

  // With their own guards, which the client threads enforce too.
  void AddMethods(edge::GrpcRegistry& methods) override {
    ServiceOptions service = kv_.service;
    service.watch_limits.pool = watch_bytes_;
    service.large_reads =
        std::make_shared<LargeReads>(kv_.streamed_bytes_max, kv_.responses.bytes_max);
    services_.emplace(group_.client(), environment_, kv_.cluster, service).Register(methods);
    ServeOnClientThreads(methods, *services_, {kv_.cluster, service, kv_.responses});
    ServeTopToUsers(methods, caller_, service.keyspace);
    calls_ = &methods;
  }
  void GuardMethods(edge::GrpcRegistry& methods) override { services_->GuardOthers(methods); }

  std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& next,
                                               edge::GrpcServer* grpc) override {
    return MakeHttpSide(*grpc, next, kv_.gateway, kv_.http_access,
                        std::bind_front(&Gate::PreviewJson, &services_->gate()));
  }
  void Spawn(fiber::Scope& work) override {
    work.Spawn("node.upkeep", [this](Fiber& fiber) { Maintain(fiber); });
  }
  void WriteMetrics(Fiber& fiber, edge::MetricText& text) override {
    WriteMemoryBudgets(kv_, text);
    WriteEtcdMetrics(fiber, caller_, kv_.service, *calls_, *services_, text);
  }

 private:
  void Maintain(Fiber& fiber) {
    const auto upgrade = [this](Fiber& own) { group_.RaiseFirstVersion(own); };
    const auto check = [this](Fiber& own) {
      RunCorruptionChecks(own, caller_, kv_.corruption_check);
    };
    if (!kv_.compaction.is_on() && !kv_.corruption_check.is_on()) return upgrade(fiber);
    fiber::Scope others(fiber.scheduler());
    others.Spawn("node.machine_upgrade", upgrade);
    if (kv_.compaction.is_on()) {
      if (kv_.corruption_check.is_on()) others.Spawn("kv.corruption_check", check);
      RunAutoCompaction(fiber, caller_, kv_.compaction);
    } else {
      check(fiber);
    }
    // Keeps the other fibers alive.
    fiber::Event().Wait(fiber);
  }

  const Group group_;
  runtime::Environment& environment_;
  const KvNodeOptions kv_;
  Caller caller_{group_.client(), environment_, kv_.cluster, kv_.service};
  KeyspaceExaminer examiner_{caller_, ""};
  const std::shared_ptr<edge::SharedCount> watch_bytes_ = std::make_shared<edge::SharedCount>();
  // A group without a client port has neither.
  std::optional<Services> services_;
  const edge::GrpcRegistry* calls_ = nullptr;
};

}  // namespace

void StartKvModule(const ModuleHost& host, KvNodeOptions kv) {
  host.Start<KvModule>(std::move(kv));
}

ModuleSpec PrepareModule(replica::NodeOptions& options, const KvNodeOptions& kv) {
  options.client_port.limits.busy_text = std::string(kTooManyRequests.text);
  ModuleSpec spec{.predates_versions = true};
  spec.start = [kv](const ModuleHost& host) { StartKvModule(host, kv); };
  spec.make_machine = [limits = kv.responses, recent_bytes = kv.recent_keys_bytes,
                       election = kv.service.election_timeout, awaits_etcd = kv.awaits_etcd] {
    return std::make_unique<KvMachine>(limits, recent_bytes, election, awaits_etcd);
  };
  return spec;
}

void Configure(replica::NodeOptions& options, KvNodeOptions kv) {
  AddModule(options, PrepareModule(options, kv));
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

}  // namespace lockstep::kv
