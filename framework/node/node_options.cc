#include "framework/node/node_options.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/replica/entry_hold.h"

namespace lockstep::replica {
namespace {

// A port's own limit would refuse the connections that the node's limit lets through.
void LiftPortLimits(const NodeOptions& node, GroupOptions& group) {
  if (node.client_connections_max == 0) return;
  group.client_port.connections_max = std::numeric_limits<size_t>::max();
  group.http_port.connections_max = std::numeric_limits<size_t>::max();
}

}  // namespace

LogOptions NodeLogOptions() {
  LogOptions log;
  log.recycling_wait = Seconds(5);
  return log;
}

GroupOptions GroupLikeFirst(const NodeOptions& options, GroupId id) {
  GroupOptions group;
  group.group = id;
  group.make_machine = options.make_machine;
  group.client_listen = options.client_listen;
  group.client_listen_plain = options.client_listen_plain;
  group.client_port = options.client_port;
  group.measures_calls = options.measures_calls;
  group.add_services = options.add_services;
  group.upkeep = options.upkeep;
  group.make_http_beside = options.make_http_beside;
  group.make_http = options.make_http;
  group.http_port = options.http_port;
  group.on_event = options.on_event;
  group.modules = options.modules;
  LiftPortLimits(options, group);
  return group;
}

absl::StatusOr<std::vector<GroupOptions>> GroupsOf(const NodeOptions& options) {
  std::vector<GroupOptions> groups = {GroupLikeFirst(options, options.group)};
  for (const GroupId id : options.more_groups) {
    GroupOptions more = GroupLikeFirst(options, id);
    more.client_listen_plain.clear();
    const auto listen = options.more_client_listen.find(id);
    more.client_listen = listen == options.more_client_listen.end()
                             ? std::vector<runtime::Address>()
                             : listen->second;
    groups.push_back(std::move(more));
  }
  for (const GroupOptions& one : options.groups) LiftPortLimits(options, groups.emplace_back(one));
  // A service with slots could never create them.
  if (options.describe_hosted && options.protocol_version_max < options.assumed_protocol_version) {
    return absl::InvalidArgumentError(absl::StrCat("this service needs protocol version ",
                                                   options.assumed_protocol_version,
                                                   ": raise or remove --max-protocol-version"));
  }
  std::set<GroupId> seen;
  for (const GroupOptions& one : groups) {
    if (seen.insert(one.group).second) continue;
    return absl::InvalidArgumentError(absl::StrCat("group ", one.group.value(),
                                                   " is named twice: every group of a node has a "
                                                   "number of its own"));
  }
  return groups;
}

ShardOptions CommonShardOptions(const NodeOptions& options) {
  ShardOptions shard;
  shard.cluster = options.cluster;
  shard.tick = options.tick;
  shard.compaction_interval = options.compaction_interval;
  shard.log = options.log;
  shard.log_bytes_max = options.log_bytes_max;
  shard.scrub = options.scrub;
  shard.snapshots = options.snapshots;
  shard.protocol_version_max = options.protocol_version_max;
  shard.echo_interval = options.echo_interval;
  // A shorter pause would keep a core busy, and the end of a longer one could overflow.
  shard.divergence_check_interval =
      options.divergence_check_interval > Duration(0)
          ? std::clamp(options.divergence_check_interval, Milliseconds(1), Seconds(1'000'000'000))
          : Duration(0);
  shard.records_outcomes =
      options.replay.is_guarded && options.divergence_check_interval != Duration(0);
  // No one state machine belongs to a shard.
  shard.build =
      ProgramFingerprint(options.replay.build, /*machine_version=*/0, options.fiber_stack_bytes);
  shard.heartbeat_ticks = options.raft.heartbeat_ticks;
  // A lost connection starts an election, which must not come sooner than the operator wants.
  shard.delivery_timeout =
      std::max<Duration>(shard.delivery_timeout, options.tick * options.raft.election_ticks);
  return shard;
}

ReplicaOptions CommonReplicaOptions(const NodeOptions& options) {
  ReplicaOptions replica;
  replica.raft = options.raft;
  replica.log_bytes_retained = options.log_bytes_retained;
  replica.proposals = options.proposals;
  replica.protocol_version_max = options.protocol_version_max;
  replica.assumed_protocol_version = options.assumed_protocol_version;
  replica.slow_apply = options.slow_apply;
  replica.hashes_state = options.divergence_check_interval > Duration(0) &&
                         options.protocol_version_max >= wire::kStateReportsVersion;
  replica.skip_entries = options.skip_entries;
  replica.replay = options.replay;
  replica.fiber_stack_bytes = options.fiber_stack_bytes;
  replica.mirror = options.mirror;
  return replica;
}

}  // namespace lockstep::replica
