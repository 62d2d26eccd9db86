#include "framework/node/node_options.h"

#include <gtest/gtest.h>

#include <type_traits>

#include "framework/edge/http/http_message.h"
#include "framework/node/client_port.h"
#include "framework/node/monitoring/node_metrics.h"

// Users name only the fields that they need.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

namespace lockstep::replica {
namespace {

// Every field that NodeOptions had at commit 3847626, in the order of then.
NodeOptions AsReleasedProgramsWriteIt() {
  return {.cluster = ClusterId(7),
          .members = {},
          .names = {},
          .peer_advertise = {},
          .peer_listen = {},
          .name = "n1",
          .client_urls = {},
          .client_listen = {"a:1"},
          .client_port = {.connections_max = 11},
          .metrics_listen = {},
          .peer_tls = {},
          .client_tls = {},
          .group = GroupId(3),
          .more_groups = {GroupId(4)},
          .more_client_listen = {{GroupId(4), {"a:2"}}},
          .tick = Milliseconds(12),
          .raft = {.heartbeat_ticks = 13},
          .log_bytes_retained = 14,
          .proposals = {.count_max = 15},
          .log = {.segment_bytes = 16},
          .log_bytes_max = 17,
          .scrub = {.interval = Seconds(18)},
          .snapshots = {.bytes_per_second = 19},
          .protocol_version_max = 2,
          .compaction_interval = Seconds(20),
          .drain_timeout = Seconds(21),
          .open_store = {},
          .store_name = "state",
          .make_machine = [] { return nullptr; },
          .add_services = [](auto&...) {},
          .make_http = [](auto&...) { return nullptr; },
          .http_port = {.connections_max = 22},
          .observer = nullptr};
}

TEST(NodeOptions, GroupsGetTheirPart) {
  NodeOptions options = AsReleasedProgramsWriteIt();
  options.client_listen_plain = {"a:3"};
  options.measures_calls = true;
  options.upkeep = [](auto&...) {};
  options.make_http_beside = [](auto&...) { return nullptr; };
  options.on_event = [](const auto&...) {};
  const auto groups = GroupsOf(options);
  ASSERT_TRUE(groups.ok());
  ASSERT_EQ(groups->size(), 2u);
  for (const GroupOptions& group : *groups) {
    EXPECT_TRUE(group.make_machine && group.add_services && group.make_http && group.upkeep &&
                group.make_http_beside && group.on_event && group.measures_calls);
    EXPECT_EQ(group.client_port.connections_max, 11u);
    EXPECT_EQ(group.http_port.connections_max, 22u);
  }
  EXPECT_EQ(groups->front().group, GroupId(3));
  EXPECT_EQ(groups->front().client_listen, options.client_listen);
  EXPECT_EQ(groups->front().client_listen_plain, options.client_listen_plain);
  EXPECT_EQ(groups->back().group, GroupId(4));
  EXPECT_EQ(groups->back().client_listen, options.more_client_listen.at(GroupId(4)));
  EXPECT_TRUE(groups->back().client_listen_plain.empty());
}

TEST(NodeOptions, ShardsGetTheirPart) {
  NodeOptions options = AsReleasedProgramsWriteIt();
  options.echo_interval = Seconds(23);
  const ShardOptions shard = CommonShardOptions(options);
  EXPECT_EQ(shard.cluster, ClusterId(7));
  EXPECT_EQ(shard.tick, Milliseconds(12));
  EXPECT_EQ(shard.heartbeat_ticks, 13u);
  EXPECT_EQ(shard.log.segment_bytes, 16u);
  EXPECT_EQ(shard.log_bytes_max, 17u);
  EXPECT_EQ(shard.scrub.interval, Seconds(18));
  EXPECT_EQ(shard.snapshots.bytes_per_second, 19u);
  EXPECT_EQ(shard.protocol_version_max, 2u);
  EXPECT_EQ(shard.compaction_interval, Seconds(20));
  EXPECT_EQ(shard.echo_interval, Seconds(23));
}

TEST(NodeOptions, NoConnectionIsGivenUpBeforeAnElectionTimeout) {
  NodeOptions options;
  EXPECT_EQ(CommonShardOptions(options).delivery_timeout, Seconds(5));
  options.tick = Milliseconds(10);
  options.raft.election_ticks = 3000;
  EXPECT_EQ(CommonShardOptions(options).delivery_timeout, Seconds(30));
}

TEST(NodeOptions, ReplicasGetTheirPart) {
  NodeOptions options = AsReleasedProgramsWriteIt();
  options.slow_apply = Seconds(24);
  const ReplicaOptions replica = CommonReplicaOptions(options);
  EXPECT_EQ(replica.raft.heartbeat_ticks, 13u);
  EXPECT_EQ(replica.log_bytes_retained, 14u);
  EXPECT_EQ(replica.proposals.count_max, 15u);
  EXPECT_EQ(replica.protocol_version_max, 2u);
  EXPECT_EQ(replica.slow_apply, Seconds(24));
}

// What programs written against commit 3847626 may use, and the product itself does not.
[[maybe_unused]] ShardOptions ReleasedShardOptions() {
  return {.cluster = {}, .on_members = {}, .tick = {}, .log = {}, .protocol_version_max = 2};
}
[[maybe_unused]] ReplicaOptions ReleasedReplicaOptions() {
  return {.group = {}, .raft = {}, .members = {}, .proposals = {}, .protocol_version_max = 2};
}
static_assert(std::is_constructible_v<NodeMetrics, GroupClient&, runtime::Environment&>);
static_assert(std::is_constructible_v<ClientPort, runtime::Environment&, ShardDirectory&, GroupId,
                                      const NodeOptions&>);

TEST(ReleasedHeaders, EncodeAWholeHttpResponse) {
  EXPECT_EQ(edge::EncodeResponse({.status = 200, .body = "hi"}, /*keep_alive=*/false),
            "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi");
}

}  // namespace
}  // namespace lockstep::replica

#pragma GCC diagnostic pop
