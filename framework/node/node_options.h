// NodeOptions: all that a program tells RunNode, and the parts that go to groups, shards, replicas.
#ifndef LOCKSTEP_FRAMEWORK_NODE_NODE_OPTIONS_H_
#define LOCKSTEP_FRAMEWORK_NODE_NODE_OPTIONS_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/edge/grpc/grpc_server.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/http/http_registry.h"
#include "framework/edge/http/http_server.h"
#include "framework/edge/metric_text.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/machine/ordered_store.h"
#include "framework/machine/state_machine.h"
#include "framework/node/backup/backup_options.h"
#include "framework/node/group_client.h"
#include "framework/node/group_host.h"
#include "framework/node/monitoring/process_figures.h"
#include "framework/node/shard.h"
#include "framework/node/snapshots/snapshot_transfer.h"
#include "framework/node/storage/scrubber.h"
#include "framework/node/storage/store_reader.h"
#include "framework/replica/observer.h"
#include "framework/replica/replica.h"
#include "framework/runtime/environment.h"

namespace lockstep {
struct ModuleSpec;
}

namespace lockstep::telemetry {
struct Options;
}

namespace lockstep::replica {

// Opens the shard's store below `directory` of the shard's disk. May suspend.
using StoreOpener = std::function<absl::StatusOr<std::unique_ptr<machine::OrderedStore>>(
    Fiber&, runtime::Environment&, const std::string& directory)>;

// TLS of one of a node's ports. Every shard loads the credentials by itself, again and again:
// whoever replaces them need not restart the node.
struct NodeTls final {
  edge::TlsPolicy policy;
  std::function<absl::StatusOr<edge::TlsCredentials>(Fiber&, runtime::Environment&)> load;
  Duration reload_interval = Seconds(10);
};

// One group that a node hosts, and what its clients find.
struct GroupOptions {
  // Equal on all nodes; it also decides which shard hosts the group.
  GroupId group{1};
  std::function<std::unique_ptr<machine::StateMachine>()> make_machine;
  // Where clients connect; served by shard 0. (No address: no client port.)
  std::vector<runtime::Address> client_listen;
  // Where else, without TLS whatever client_tls says.
  std::vector<runtime::Address> client_listen_plain;
  edge::GrpcServerOptions client_port;
  bool measures_calls = false;  // for /metrics: how long clients' calls take
  // Adds the service's own gRPC methods. The client is good as long as the handlers are.
  std::function<void(edge::GrpcRegistry&, GroupClient&, runtime::Environment&)> add_services;
  // What every node does for the service besides what clients ask, from when it is up until it
  // ends, on shard 0. May suspend; is unwound.
  std::function<void(Fiber&, GroupClient&, runtime::Environment&)> upkeep;
  // What the client port answers over HTTP beside gRPC, in front of `pages` (node_metrics.h), which
  // it has without this. Both are good as long as the handler is.
  std::function<std::unique_ptr<edge::HttpHandler>(edge::GrpcServer&, edge::HttpHandler& pages)>
      make_http_beside;
  // For services that speak HTTP/1.1: then the client port speaks that, with this handler, and
  // nothing else: no gRPC, none of the framework's own methods.
  std::function<std::unique_ptr<edge::HttpHandler>(GroupClient&, runtime::Environment&)> make_http;
  edge::HttpServerOptions http_port;
  // Hears what the state machine publishes (ApplyContext::Publish), in the order of the log, on the
  // thread of the group's shard. Must not suspend. After a restart it hears again what is applied
  // again, and it hears nothing of entries that came as a snapshot.
  std::function<void(raft::Index, const std::string& event)> on_event;
  // AddModule (lockstep/module.h) fills those of the first group.
  std::vector<std::shared_ptr<const ModuleSpec>> modules{};
};

// The default of NodeOptions::log.
LogOptions NodeLogOptions();

// A node: its members, addresses and settings, and the groups that it hosts.
//
// Programs fill it with designated initializers, which reach no field of a base class and depend on
// the order. So it has no base class, and a new field goes to the end. A comment that names a
// struct says where the field is documented; those of GroupOptions describe the first group.
// The callbacks for methods, pages, metrics, alarms and upkeep are for released programs. New code
// adds a Module.
struct NodeOptions final {
  ClusterId cluster;  // a restored data directory has an id that is derived from it
  // Whom the cluster begins with: every member's peer addresses, one per shard, and its name, if it
  // has one. What a data directory that is claimed already says comes before this.
  std::map<NodeId, std::vector<runtime::Address>> members;
  std::map<NodeId, std::string> names;
  // How the others reach this node, one per shard; where it listens. Empty: as `members` says.
  std::vector<runtime::Address> peer_advertise;
  std::vector<runtime::Address> peer_listen;
  // What this node tells the others of itself.
  std::string name;
  std::vector<std::string> client_urls;
  std::vector<runtime::Address> client_listen;  // GroupOptions
  edge::GrpcServerOptions client_port;          // GroupOptions
  // Where node_metrics.h is served besides the client ports, in the clear, by shard 0.
  std::vector<runtime::Address> metrics_listen;
  // Without: connections are neither encrypted nor proven. Peers dial and accept with `peer_tls`.
  std::optional<NodeTls> peer_tls;
  std::optional<NodeTls> client_tls;
  GroupId group{1};  // GroupOptions
  // Further groups that are like the first one but for their clients' addresses; clients do not see
  // a group that is not in `more_client_listen`.
  std::vector<GroupId> more_groups;
  std::map<GroupId, std::vector<runtime::Address>> more_client_listen;
  Duration tick = kShardTick;                              // ShardOptions
  raft::Options raft;                                      // ReplicaOptions
  uint64_t log_bytes_retained = 0;                         // ReplicaOptions
  ProposalLimits proposals;                                // ReplicaOptions
  LogOptions log = NodeLogOptions();                       // ShardOptions
  uint64_t log_bytes_max = kShardLogBytesMax;              // ShardOptions
  ScrubOptions scrub;                                      // ShardOptions
  SnapshotOptions snapshots;                               // ShardOptions
  uint32_t protocol_version_max = wire::kProtocolVersion;  // ReplicaOptions
  Duration compaction_interval = kLogCompactionInterval;   // ShardOptions
  Duration drain_timeout = Seconds(5);

  StoreOpener open_store;
  std::string store_name = "state";  // of the directory that open_store uses, in the shard's
  decltype(GroupOptions::make_machine) make_machine;
  decltype(GroupOptions::add_services) add_services;
  decltype(GroupOptions::make_http) make_http;
  edge::HttpServerOptions http_port;  // GroupOptions
  ReplicaObserver* observer = nullptr;

  std::vector<runtime::Address> client_listen_plain;  // GroupOptions
  bool measures_calls = false;                        // GroupOptions
  decltype(GroupOptions::upkeep) upkeep;
  decltype(GroupOptions::make_http_beside) make_http_beside;
  decltype(GroupOptions::on_event) on_event;
  // Further groups, each of its own kind. They have the same members.
  std::vector<GroupOptions> groups;
  Duration slow_apply = kSlowApply;  // ReplicaOptions
  Duration echo_interval{0};         // ShardOptions
  // The cluster is new, so nobody will take a member back to an older program: the members agree on
  // their newest versions before they serve.
  bool is_new_cluster = false;
  // Damage of a store is proven by it before the store is given up, and one that was given up is
  // taken back if it is whole after all. (Without: neither.)
  StoreReader store_reader;
  // Less than this left on its disk: the node says so, in its log and at /health. 0: whatever.
  uint64_t disk_reserve_bytes = 0;
  // Adds the HTTP pages of the first group's service to those of node_metrics.h.
  std::function<void(edge::HttpRegistry&, GroupClient&, runtime::Environment&)> add_pages;
  // What ails the service of the first group as a whole, for /health, in the words of its API
  // ("NOSPACE"). May suspend.
  std::function<std::vector<std::string>(Fiber&, GroupClient&, runtime::Environment&)> alarms;
  // Adds the figures of the service of the first group to /metrics; `calls` are those of its client
  // port. May suspend.
  std::function<void(Fiber&, GroupClient&, runtime::Environment&, const edge::GrpcRegistry& calls,
                     edge::MetricText&)>
      add_metrics;
  // For /metrics, on shard 0. (Without: no process_ metrics.)
  std::function<ProcessFigures()> process;
  // What runs in a group that is opened at run time; called on the group's shard, at every start.
  // A failure ends the node.
  std::function<absl::StatusOr<HostedService>(const HostedGroup&, runtime::Environment&)>
      describe_hosted;
  // Decides which groups are opened at run time. Runs like the first group's `upkeep`, and gets
  // that group's client. Needs `describe_hosted`.
  std::function<void(Fiber&, GroupHost&, GroupClient&, runtime::Environment&)> host_groups;
  // Credentials for dialing https peers while this node has no `peer_tls` yet.
  std::optional<NodeTls> peer_dial_tls;
  // The limit on connections of all client ports together (edge::ConnectionLimit). It replaces each
  // port's own `connections_max`. 0: only those apply.
  size_t client_connections_max = 0;
  BackupOptions backup{};
  // How often replicas compare their hashes (docs/operations/divergence.md). 0 turns that off.
  Duration divergence_check_interval = Milliseconds(250);
  std::vector<std::string> skip_entries{};  // ReplicaOptions
  // The state machine version at which new groups begin. 0: the first group begins at its machine's
  // highest, and the others get there by `is_new_cluster` or by `lockstep upgrade finish`.
  uint32_t initial_machine_version = 0;
  // The stack size of fibers, and so of Apply and Query. RunNode cannot change it: the code that
  // creates the shards' schedulers passes it on.
  size_t fiber_stack_bytes = fiber::Scheduler::Options().stack_bytes;
  uint32_t assumed_protocol_version = 0;  // ReplicaOptions
  // Answers /lockstep.Group/Diagnose, which exists only if this is set. Serve and Node set it. Runs
  // on shard 0, and may suspend.
  std::function<absl::StatusOr<std::string>(Fiber&, GroupClient&, runtime::Environment&,
                                            const NodeOptions&)>
      diagnose{};
  // The slow request log, tracing and the log level (framework/telemetry/options.h). Null: none.
  std::shared_ptr<const telemetry::Options> telemetry{};
  // Like `metrics_listen`, with `metrics_tls` or else with `client_tls`.
  std::vector<runtime::Address> metrics_listen_tls{};
  std::optional<NodeTls> metrics_tls{};
  // With --initial-cluster-state auto, the first peer address of each node of --initial-cluster.
  // The node also looks for a second cluster there (safety/rival_watch.h).
  std::vector<runtime::Address> bootstrap_peers{};
  // No outcomes are recorded while `divergence_check_interval` is 0.
  ReplayOptions replay{};
  decltype(GroupOptions::modules) modules{};
  std::string zone{};  // shared by nodes that may fail together; empty: none
  // For a restart: if the first group turns out to be unused, it begins as with `is_new_cluster`.
  // Serve and Node set it.
  bool may_be_new_cluster = false;
  // Set only for the node that serves a standby's reads (framework/replica/mirror.h).
  Mirror* mirror = nullptr;
};

// A group with that id, and otherwise the options of the node's first group.
GroupOptions GroupLikeFirst(const NodeOptions& options, GroupId id);
// All groups of the node, the first one first. INVALID_ARGUMENT: one is named twice.
absl::StatusOr<std::vector<GroupOptions>> GroupsOf(const NodeOptions& options);
// What is equal for all shards, or all replicas, of the node. The caller fills in the rest.
ShardOptions CommonShardOptions(const NodeOptions& options);
ReplicaOptions CommonReplicaOptions(const NodeOptions& options);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_NODE_OPTIONS_H_
