// The key-value service as a replicated node: what a composer sets in replica::NodeOptions.
//
// Nothing here knows which world it runs in: production and the simulator configure alike.
#ifndef LOCKSTEP_KV_KV_NODE_H_
#define LOCKSTEP_KV_KV_NODE_H_

#include "framework/node/config/node_config.h"
#include "framework/node/node.h"
#include "kv/api/options.h"
#include "kv/compaction_schedule.h"
#include "kv/corruption_check.h"
#include "kv/gateway/http_access.h"
#include "kv/http_side.h"
#include "kv/kv_settings.h"
#include "kv/state/mvcc/recent_keys.h"
#include "kv/state/response_meter.h"
#include "lockstep/module.h"

namespace lockstep::kv {

struct KvNodeOptions final {
  ClusterId cluster;
  ServiceOptions service;
  CompactionPolicy compaction;
  CorruptionCheckPolicy corruption_check;
  // Whether /v3/... is answered over HTTP, and to whom anything is.
  GatewayOptions gateway;
  HttpAccessPolicy http_access;
  ResponseLimits responses{};
  // Of a read whose response is streamed, and so needs no memory.
  size_t streamed_bytes_max = kResponseBytesCeiling;
  size_t recent_keys_bytes = RecentKeys::kDefaultBytes;
  bool awaits_etcd = false;  // kv/standby/standby_module.h
};

// The module with etcd's API, for one keyspace: services, alarms, upkeep, pages and gateway.
void StartKvModule(const ModuleHost& host, KvNodeOptions kv);
// Returns the spec that starts it, and gives the client port etcd's error text.
ModuleSpec PrepareModule(replica::NodeOptions& options, const KvNodeOptions& kv);
// Adds that module.
void Configure(replica::NodeOptions& options, KvNodeOptions kv);
// What an operator configured. Sets the limits and the client port in `options`.
KvNodeOptions Prepare(replica::NodeOptions& options, const KvSettings& settings,
                      const replica::NodeConfig& config);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_KV_NODE_H_
