#include "kv/etcd_metrics.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/api/quota/quota.h"
#include "kv/api/quota/raised_alarms.h"
#include "kv/api/services.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/kv_machine.h"

namespace lockstep::kv {
namespace {

using edge::MetricText;

// As etcd writes members' ids.
std::string Hex(NodeId id) { return absl::StrCat(absl::Hex(id.value())); }

void AddTimes(const KvCounts& counts, CommandKind kind, const char* name, const char* help,
              MetricText& text) {
  for (const bool ok : {true, false}) {
    const base::Histogram* const times = counts.TimesOf(kind, ok);
    if (times == nullptr) continue;
    text.Histogram(name, help, *times,
                   {{"op", NameOf(kind)}, {"success", ok ? "true" : "false"}, {"version", "v3"}});
  }
}

uint64_t CountOf(const KvCounts& counts, CommandKind kind) {
  const base::Histogram* const times = counts.TimesOf(kind, true);
  if (times == nullptr) return 0;
  return std::accumulate(times->counts().begin(), times->counts().end(), uint64_t{0});
}

void AddKeys(const KvCounts& counts, const Head& head, MetricText& text) {
  // (Some dashboards still have the older names.)
  for (const char* const prefix : {"etcd_mvcc_", "etcd_debugging_mvcc_"}) {
    const auto add = [&](const char* name, const char* help, uint64_t value) {
      text.Counter(absl::StrCat(prefix, name), help, value);
    };
    add("put_total", "Keys that were put, in transactions, too", counts.puts);
    add("delete_total", "Deletions, in transactions and of leases, too", counts.deletes);
    add("range_total", "Ranges that were read, in transactions, too", counts.ranges);
    add("txn_total", "Transactions", counts.txns);
  }
  text.Gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Keys and values that were put",
             counts.put_bytes);
  text.Gauge("etcd_debugging_mvcc_current_revision", "The newest revision", head.revision);
  text.Gauge("etcd_debugging_mvcc_compact_revision", "The last compaction", head.compacted);
  text.Counter("etcd_debugging_mvcc_db_compaction_keys_total",
               "Changes that compactions have passed", counts.swept);
  text.Counter("etcd_debugging_lease_granted_total", "Leases that were granted",
               CountOf(counts, CommandKind::kLeaseGrant));
  text.Counter("etcd_debugging_lease_revoked_total",
               "Leases that ended, by themselves or because a client took them back",
               counts.leases_ended);
  text.Counter("etcd_debugging_server_lease_expired_total", "Leases that expired",
               counts.leases_expired);
  text.Counter("etcd_debugging_lease_renewed_total", "Lease renewals", counts.leases_renewed);
  for (const CommandKind kind :
       {CommandKind::kPut, CommandKind::kDeleteRange, CommandKind::kTxn, CommandKind::kCompact,
        CommandKind::kAlarm, CommandKind::kLeaseGrant, CommandKind::kLeaseRevoke,
        CommandKind::kLeaseRenew, CommandKind::kAuth}) {
    AddTimes(counts, kind, "etcd_server_apply_duration_seconds", "What it takes to apply a request",
             text);
  }
  AddTimes(counts, CommandKind::kRange, "etcd_server_range_duration_seconds",
           "What it takes to read a range", text);
}

void AddKeyCount(Fiber& fiber, Caller& caller, MetricText& text) {
  const Reply reply =
      caller.Query(fiber, EncodeCommandFor(Actor::Node(), CommandKind::kKeyCount, ""),
                   Caller::LocalDeadline(fiber));
  etcdserverpb::RangeResponse all;
  if (!reply.ok() || !Parse(reply.response(), all)) return;
  text.Gauge("etcd_debugging_mvcc_keys_total", "Keys at the newest revision", all.count());
}

void AddStore(Fiber& fiber, Caller& caller, const ServiceOptions& options, Services& services,
              MetricText& text) {
  const MonoTime deadline = Caller::LocalDeadline(fiber);
  auto all = caller.group().StoreBytes(fiber, deadline);
  const auto live = caller.group().StoreLiveBytes(fiber, deadline);
  if (all.ok()) {
    all = services.space().UsedBytes(fiber, *all);
    text.Gauge("etcd_mvcc_db_total_size_in_bytes", "Size that counts against the quota", *all);
    text.Gauge("etcd_debugging_mvcc_db_total_size_in_bytes", "Size that counts against the quota",
               *all);
  }
  if (live.ok()) {
    text.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes",
               "What it would take if everything deleted were cleared away",
               std::min(*live, all.value_or(*live)));
  }
  // (Without a quota the store cannot come near it: no 0 to divide by.)
  const Quota quota(options.current_quota_bytes ? options.current_quota_bytes()
                                                : options.quota_bytes);
  if (quota.is_limited()) {
    text.Gauge("etcd_server_quota_backend_bytes", "--quota-backend-bytes", quota.bytes_max());
  }
}

void AddValueMigration(Fiber& fiber, Caller& caller, MetricText& text) {
  const auto ask = [](Fiber&, replica::Replica& one) {
    const auto* machine = dynamic_cast<const KvMachine*>(&one.machine());
    return machine != nullptr && machine->layout().is_migrating();
  };
  const auto is_migrating = caller.group().Ask(fiber, Caller::LocalDeadline(fiber), ask);
  if (!is_migrating.ok()) return;
  text.Gauge("lockstep_kv_migrating_values", "1 while an upgrade removes second copies of values",
             *is_migrating ? 1 : 0);
}

void AddAlarms(Fiber& fiber, Caller& caller, MetricText& text) {
  etcdserverpb::AlarmResponse raised;
  const MonoTime deadline = Caller::LocalDeadline(fiber);
  if (!GetRaisedAlarms(fiber, caller, {}, deadline, raised).ok()) return;
  for (const etcdserverpb::AlarmMember& alarm : raised.alarms()) {
    text.Gauge("etcd_debugging_server_alarms", "1 for each alarm that is raised", 1,
               {{"alarm_type", etcdserverpb::AlarmType_Name(alarm.alarm())},
                {"server_id", Hex(NodeId(alarm.memberid()))}});
  }
}

void AddCalls(const edge::GrpcRegistry& calls, MetricText& text) {
  uint64_t received = 0;
  uint64_t sent = 0;
  for (const auto& [name, method] : calls.methods()) {
    received += method.counts->received_bytes;
    sent += method.counts->sent_bytes;
  }
  text.Counter("etcd_network_client_grpc_received_bytes_total", "Bytes of clients' messages",
               received);
  text.Counter("etcd_network_client_grpc_sent_bytes_total", "Bytes of messages to clients", sent);
  const edge::GrpcMethod* const watch = calls.Find("/etcdserverpb.Watch/Watch");
  if (watch == nullptr) return;
  const std::array<uint64_t, edge::kGrpcCodeCount>& ended = watch->counts->ended;
  text.Gauge("etcd_debugging_mvcc_watch_stream_total", "Streams of watches that are open",
             watch->counts->started - std::accumulate(ended.begin(), ended.end(), uint64_t{0}));
}

}  // namespace

void WriteEtcdMetrics(Fiber& fiber, Caller& caller, const ServiceOptions& options,
                      const edge::GrpcRegistry& calls, Services& services, MetricText& text) {
  const MonoTime deadline = Caller::LocalDeadline(fiber);
  const std::string& version = options.version;
  text.Gauge("etcd_server_version", "What Status says", 1, {{"server_version", version}});
  text.Gauge("etcd_cluster_version", "The same without the patch", 1,
             {{"cluster_version", version.substr(0, version.rfind('.'))}});
  text.Gauge("etcd_server_id", "Who this member is", 1, {{"server_id", Hex(caller.self())}});
  using State = std::pair<KvCounts, Head>;
  const auto state = caller.group().Ask(fiber, deadline, [](Fiber&, replica::Replica& one) {
    // A simulation may wrap the machine.
    const auto* machine = dynamic_cast<const KvMachine*>(&one.machine());
    return machine != nullptr ? State(machine->counts(), machine->head()) : State();
  });
  if (state.ok()) {
    KvCounts counts = state->first;
    for (const auto& [thread, report] : services.thread_reports()) counts.AddReads(report.reads);
    AddKeys(counts, state->second, text);
  }
  AddKeyCount(fiber, caller, text);
  AddStore(fiber, caller, options, services, text);
  AddValueMigration(fiber, caller, text);
  AddAlarms(fiber, caller, text);
  AddCalls(calls, text);
  text.Gauge("etcd_debugging_mvcc_watcher_total", "Watches of clients", services.watches());
  text.Gauge("etcd_debugging_mvcc_slow_watcher_total",
             "Watches that have not caught up with the store", services.unsynced_watches());
}

}  // namespace lockstep::kv
