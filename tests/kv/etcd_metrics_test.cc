// What monitors read of whole nodes: scraped over HTTP in a simulated universe.
#include "kv/etcd_metrics.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "kv/kv_node.h"
#include "kv/proto/rpc.pb.h"
#include "tests/sim/cluster/small_cluster.h"

namespace lockstep::kv {
namespace {

class EtcdMetricsTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.RunUntil(Seconds(20), [&] { return cluster_.LeaderOf(1) != 0; }));
  }
  ~EtcdMetricsTest() override { cluster_.EndWork(); }

  // On the first member, by a client of its own.
  std::string Call(const std::string& method, const google::protobuf::MessageLite& request) {
    std::string outcome;
    cluster_.Spawn(1, [&](Fiber& fiber) {
      runtime::Environment& environment = cluster_.node(1).environment(ShardId(0));
      edge::GrpcChannel channel(environment.scheduler, environment.network, "n1:2379");
      const edge::GrpcResult result =
          channel.Call(fiber, method, request.SerializeAsString(), {fiber.now() + Seconds(5)});
      outcome = std::string(edge::GrpcCodeName(result.code));
    });
    EXPECT_TRUE(cluster_.RunUntil(Seconds(10), [&] { return !outcome.empty(); }));
    cluster_.EndWork();
    return outcome;
  }

  std::string Scrape(uint64_t member, const std::string& page = "/metrics") {
    std::string body;
    cluster_.Spawn(member, [&](Fiber& fiber) {
      edge::HttpClient client(cluster_.node(member).environment(ShardId(0)).network,
                              absl::StrCat("n", member, ":2381"));
      edge::HttpRequest request;
      request.target = page;
      body = client.Send(fiber, request, fiber.now() + Seconds(5)).value().body;
    });
    EXPECT_TRUE(cluster_.RunUntil(Seconds(10), [&] { return !body.empty(); }));
    cluster_.EndWork();
    return body;
  }

  // Of the series with these labels, or without any.
  static int64_t Value(const std::string& text, const std::string& series) {
    const size_t at = text.find("\n" + series + " ");
    EXPECT_NE(at, std::string::npos) << series;
    return at == std::string::npos ? -1 : std::stoll(text.substr(at + series.size() + 2));
  }

  sim::testing::SmallCluster cluster_{1, [](replica::NodeOptions& options) {
                                        const std::string host =
                                            options.peer_advertise[0].substr(0, 2);
                                        options.client_listen = {host + ":2379"};
                                        options.metrics_listen = {host + ":2381"};
                                        options.echo_interval = Seconds(1);
                                        KvNodeOptions kv;
                                        kv.cluster = options.cluster;
                                        kv.service.quota_bytes = 123'456'789;
                                        Configure(options, kv);
                                      }};
};

TEST_F(EtcdMetricsTest, WhatClientsAndPeersDoIsCounted) {
  etcdserverpb::PutRequest put;
  put.set_key("key");
  put.set_value("value");
  EXPECT_EQ(Call("/etcdserverpb.KV/Put", put), "OK");
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = put;
  txn.add_success()->mutable_request_range()->set_key("key");
  txn.add_failure()->mutable_request_delete_range()->set_key("key");
  EXPECT_EQ(Call("/etcdserverpb.KV/Txn", txn), "OK");
  etcdserverpb::RangeRequest range;
  range.set_key("key");
  EXPECT_EQ(Call("/etcdserverpb.KV/Range", range), "OK");
  range.set_revision(99);
  EXPECT_EQ(Call("/etcdserverpb.KV/Range", range), "OutOfRange");
  cluster_.world().RunFor(Seconds(10));

  for (uint64_t member = 1; member <= 3; ++member) {
    SCOPED_TRACE(member);
    const std::string text = Scrape(member);
    EXPECT_EQ(Value(text, "etcd_server_has_leader"), 1);
    EXPECT_EQ(Value(text, "etcd_server_is_leader"), cluster_.LeaderOf(1) == member);
    EXPECT_GE(Value(text, "etcd_server_leader_changes_seen_total"), 1);
    EXPECT_EQ(Value(text, "etcd_server_proposals_pending"), 0);
    EXPECT_EQ(Value(text, "etcd_server_quota_backend_bytes"), 123'456'789);
    // Every member applies what one was asked; reads are the one's alone.
    EXPECT_EQ(Value(text, "etcd_mvcc_put_total"), 2);
    EXPECT_EQ(Value(text, "etcd_debugging_mvcc_keys_total"), 1);
    EXPECT_EQ(Value(text, "etcd_debugging_mvcc_slow_watcher_total"), 0);
    EXPECT_EQ(Value(text, "etcd_mvcc_txn_total"), 1);
    EXPECT_EQ(Value(text, "etcd_mvcc_delete_total"), 0);
    EXPECT_EQ(Value(text, "etcd_mvcc_range_total"), member == 1 ? 3 : 1);
    EXPECT_EQ(Value(text, "etcd_debugging_mvcc_total_put_size_in_bytes"), 16);
    EXPECT_EQ(Value(text, "etcd_debugging_mvcc_current_revision"), 3);
    EXPECT_GT(Value(text, "etcd_mvcc_db_total_size_in_bytes"), 0);
    EXPECT_GT(Value(text, "etcd_disk_wal_fsync_duration_seconds_count"), 0);
    EXPECT_GT(Value(text, "etcd_disk_backend_commit_duration_seconds_count"), 0);
    EXPECT_EQ(Value(text,
                    "etcd_server_apply_duration_seconds_count{op=\"Put\",success=\"true\","
                    "version=\"v3\"}"),
              1);
    const std::string other = absl::StrCat(member % 3 + 1);
    EXPECT_GT(Value(text, "etcd_network_peer_sent_bytes_total{To=\"" + other + "\"}"), 0);
    EXPECT_GT(Value(text, "etcd_network_peer_received_bytes_total{From=\"" + other + "\"}"), 0);
    EXPECT_GE(Value(text, "etcd_network_peer_round_trip_time_seconds_count{To=\"" + other + "\"}"),
              8);
  }
  EXPECT_EQ(Scrape(1, "/health"), R"({"health":"true","reason":""})");
  const std::string text = Scrape(1);
  EXPECT_EQ(Value(text, "etcd_server_health_success"), 1);
  EXPECT_EQ(Value(text, "etcd_server_health_failures"), 0);
  EXPECT_GT(Value(text, "etcd_network_client_grpc_received_bytes_total"), 16);
  const std::string range_calls =
      R"(",grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"})";
  EXPECT_EQ(Value(text, R"(grpc_server_handled_total{grpc_code="OutOfRange)" + range_calls), 1);
  EXPECT_EQ(Value(text, R"(grpc_server_handled_total{grpc_code="OK)" + range_calls), 1);
}

// (As etcd counts them: an end that nobody asked for is a revocation, too.)
TEST_F(EtcdMetricsTest, LeasesEndWithTheirKeys) {
  etcdserverpb::LeaseGrantRequest grant;
  etcdserverpb::PutRequest put;
  for (const int64_t id : {1, 2}) {
    grant.set_id(id);
    grant.set_ttl(id == 1 ? 1000 : 2);
    EXPECT_EQ(Call("/etcdserverpb.Lease/LeaseGrant", grant), "OK");
    put.set_lease(id);
    for (const char* const key : {"a", "b", "c"}) {
      put.set_key(absl::StrCat(key, id));
      EXPECT_EQ(Call("/etcdserverpb.KV/Put", put), "OK");
    }
  }
  cluster_.world().RunFor(Seconds(10));
  EXPECT_EQ(Value(Scrape(1), "etcd_debugging_lease_revoked_total"), 1);
  EXPECT_EQ(Value(Scrape(1), "etcd_mvcc_delete_total"), 3);
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(1);
  EXPECT_EQ(Call("/etcdserverpb.Lease/LeaseRevoke", revoke), "OK");
  EXPECT_EQ(Call("/etcdserverpb.Lease/LeaseRevoke", revoke), "NotFound");
  EXPECT_EQ(Value(Scrape(1), "etcd_debugging_lease_granted_total"), 2);
  EXPECT_EQ(Value(Scrape(1), "etcd_debugging_lease_revoked_total"), 2);
  EXPECT_EQ(Value(Scrape(1), "etcd_mvcc_delete_total"), 6);
}

TEST_F(EtcdMetricsTest, AnAlarmAndALostPeerShow) {
  etcdserverpb::AlarmRequest raise;
  raise.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  raise.set_memberid(0x2a);
  raise.set_alarm(etcdserverpb::NOSPACE);
  EXPECT_EQ(Call("/etcdserverpb.Maintenance/Alarm", raise), "OK");
  const std::string to = "{To=\"3\"}";
  const int64_t failures = Value(Scrape(1), "etcd_network_peer_sent_failures_total" + to);
  cluster_.node(3).Kill();
  cluster_.world().RunFor(Seconds(10));
  const std::string text = Scrape(1);
  EXPECT_EQ(Value(text, "etcd_debugging_server_alarms{alarm_type=\"NOSPACE\",server_id=\"2a\"}"),
            1);
  EXPECT_GT(Value(text, "etcd_network_peer_sent_failures_total" + to), failures + 10);
  EXPECT_EQ(Value(text, "etcd_network_active_peers{Local=\"1\",Remote=\"3\"}"), 0);
  EXPECT_EQ(Value(text, "etcd_network_active_peers{Local=\"1\",Remote=\"2\"}"), 1);
}

}  // namespace
}  // namespace lockstep::kv
