// The JSON gateway, its access rules, and the pages for monitors.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/runtime/network.h"
#include "workloads/cluster/conformance/api_script.h"

namespace lockstep::mixed {
namespace {

// For what HttpClient cannot send or wait for.
class RawHttp final {
 public:
  explicit RawHttp(ApiScript& api)
      : api_(api),
        stream_(api.ValueOf(api.environment().network.Dial(api.fiber(), "n1:2379", kNoDeadline))) {}

  void Send(const std::string& bytes) {
    api_.NoteRequest("HTTP", bytes);
    api_.ExpectOk(stream_->Write(api_.fiber(), bytes));
  }
  // Reads up to the end of `text`, and returns what came before it.
  std::string Await(const std::string& text, Script::Where where = Script::Where::current()) {
    stream_->SetReadDeadline(api_.fiber().now() + Seconds(2));
    while (!absl::StrContains(unread_, text)) {
      std::string piece(1024, '\0');
      piece.resize(stream_->Read(api_.fiber(), absl::MakeSpan(piece)).value_or(0));
      api_.Require(!piece.empty(), absl::StrCat(text, " in ", unread_), where);
      unread_ += piece;
    }
    std::string before = unread_.substr(0, unread_.find(text));
    unread_.erase(0, before.size() + text.size());
    return before;
  }
  // Reads until the node has been silent for a second.
  std::string Drain() {
    for (;;) {
      stream_->SetReadDeadline(api_.fiber().now() + Seconds(1));
      std::string piece(1024, '\0');
      piece.resize(stream_->Read(api_.fiber(), absl::MakeSpan(piece)).value_or(0));
      if (piece.empty()) return std::exchange(unread_, "");
      unread_ += piece;
    }
  }

 private:
  ApiScript& api_;
  const std::unique_ptr<runtime::Stream> stream_;
  std::string unread_;
};

// [RFC 6455 5.2] A short final frame, with a mask of zeros.
std::string ClientFrame(int opcode, const std::string& payload) {
  return std::string{static_cast<char>(0x80 | opcode),
                     static_cast<char>(0x80 | payload.size()),
                     0,
                     0,
                     0,
                     0} +
         payload;
}

void GatewayWatches(ApiScript& api) {
  constexpr int kText = 1, kClose = 8, kPing = 9;
  api.Start();
  api.EnableAuth();
  const std::string head =
      " /v3/watch HTTP/1.1\r\nHost: n1\r\nAuthorization: " + api.token + "\r\n";
  const std::string create = R"({"create_request":{"key":"aw=="}})";
  {
    RawHttp chunked(api), web_socket(api);
    chunked.Send(absl::StrCat("POST", head, "Content-Length: ", create.size(), "\r\n\r\n", create));
    web_socket.Send("GET" + head +
                    "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: a2V5\r\n\r\n");
    web_socket.Await(" 101 ");
    web_socket.Send(ClientFrame(kText, create));
    for (RawHttp* client : {&chunked, &web_socket}) client->Await(R"("created":true)");
    for (int i = 0; i < 4; ++i) {
      const int64_t revision = api.Put("k", std::string(api.Below(3000), 'v'));
      for (RawHttp* client : {&chunked, &web_socket})
        client->Await(absl::StrCat(R"("mod_revision":")", revision, "\""));
    }
    web_socket.Send(ClientFrame(kPing, "ping"));
    web_socket.Await("\x8a\x04ping");
    web_socket.Send(ClientFrame(kText, R"({"progress_request":{}})"));
    web_socket.Await(R"("watch_id":"-1")");
    if (api.Chance(50)) web_socket.Send(ClientFrame(kClose, ""));
  }
  api.Sleep(Seconds(2));
  api.ExpectMetrics({{"debugging_mvcc_watcher_total", 0}});
}

// Only a client that can take a heartbeat gets one.
void GatewayHeartbeats(ApiScript& api) {
  api.Start();
  const auto post = [](RawHttp& client, const char* line, const std::string& body,
                       const char* more = "") {
    client.Send(absl::StrCat("POST /v3/", line, "\r\nHost: n1\r\nContent-Length: ", body.size(),
                             more, "\r\n\r\n", body));
    client.Await("X-Accel-Buffering: no\r\n\r\n");
  };
  RawHttp plain(api), asking(api), proxied(api), new_nginx(api), canceled(api), observer(api);
  const char* const through_proxy =
      api.Chance(50) ? "watch HTTP/1.0" : "watch HTTP/1.1\r\nVia: 1.1 proxy";
  post(plain, "watch HTTP/1.1", R"({"create_request":{"key":"aw=="}})");
  post(asking, "watch HTTP/1.1", R"({"create_request":{"key":"aw==","progress_notify":true}})");
  post(proxied, through_proxy, R"({"create_request":{"key":"aw=="}})");
  post(new_nginx, "watch HTTP/1.1", R"({"create_request":{"key":"aw=="}})", "\r\nAccept: */*");
  post(canceled, through_proxy, R"({"create_request":{"key":"aw=="}} {"cancel_request":{}})");
  post(observer, "election/observe HTTP/1.0", R"({"name":"ZQ=="})");
  plain.Await("\"created\":true}}\n");
  for (int i = 0; i < 2; ++i) {
    api.Sleep(Seconds(10));
    for (RawHttp* client : {&asking, &proxied, &new_nginx}) client->Await(R"("watch_id":"-1")");
    observer.Await(" ");
  }
  api.Require(!absl::StrContains(canceled.Drain(), R"("watch_id":"-1")"),
              "no heartbeat without a watch");
  api.Put("k", "v");
  api.Require(absl::StrContains(plain.Await("}\n"), "events"), "an event as the next line");
}

void GatewayPaths(ApiScript& api) {
  api.Start();
  api.Succeed("Lease/LeaseGrant", LeaseOf(7, 60));
  for (const std::string prefix : {"/v3", "/v3beta", "/v3alpha"}) {
    const auto response =
        api.Http("POST", prefix + "/lease/keepalive", R"({"ID":7,"unknown":1} {"ID":8})");
    api.Require(std::ranges::count(response.body, '\n') == 2 &&
                    absl::StrContains(response.body, R"("ID":"7","TTL":"60")"),
                "a line for each renewal, not " + response.body);
    api.Require(response.headers.Find("Access-Control-Allow-Origin") == "*",
                "every origin is allowed");
  }
  for (const char* path : {"/v3", "/v3x/kv/range", "/v4/kv/range"})
    api.Expect(api.Http("POST", path, "{}").status, 405);
  api.Expect(api.Http("POST", "/v3/kv/none", "{}").status, 404);
  api.Expect(api.Http("POST", "/v3/kv/range", "{").status, 400);
  api.Expect(api.Http("GET", "/").status, 200);
  const std::string version = api.Status().version();
  api.Require(
      absl::StrContains(api.Http("GET", "/version").body, R"("etcdserver":")" + version + "\""),
      "the version of Status");
  api.settings.enable_grpc_gateway = false;
  api.Restart(1);
  api.Expect(api.Http("POST", "/v3/lease/leases", "{}").status, 405);
}

void HttpAccessRules(ApiScript& api) {
  api.settings.cors = "http://a, https://b";
  api.settings.host_whitelist = "::1,n1";
  api.Start();
  for (const std::string origin : {"", "https://b", "http://b"}) {
    edge::HttpHeaders headers;
    if (!origin.empty()) headers.Add("Origin", origin);
    for (const std::string method : {"GET", "OPTIONS"}) {
      const auto response = api.Http(method, "/version", "", headers);
      api.Expect(response.status, 200);
      api.Expect(response.body.empty(), method == "OPTIONS");
      for (const std::string name : {"Origin", "Methods", "Headers"})
        api.Expect(response.headers.Find("Access-Control-Allow-" + name).has_value(),
                   origin == "https://b");
      api.Require(response.headers.Find("Access-Control-Allow-Origin").value_or(origin) == origin,
                  "the request's origin");
    }
    headers.Add("Connection", "Upgrade");
    headers.Add("Upgrade", "websocket");
    headers.Add("Sec-WebSocket-Key", "a2V5");
    api.Expect(api.Http("GET", "/version", "", headers).status == 403, origin == "http://b");
  }
  const std::map<std::string, int> hosts = {{"n1", 200},
                                            {"[::1]:2379", 200},
                                            {"::1", 200},
                                            {"[::1]x:1", 421},
                                            {"n1:1:1", 421},
                                            {"other:2379", 421},
                                            {"n1\r\nno header", 400}};
  for (const auto& [host, status] : hosts) {
    RawHttp client(api);
    client.Send("GET /version HTTP/1.1\r\nHost: " + host + "\r\n\r\n");
    client.Await(absl::StrCat("HTTP/1.1 ", status));
  }
}

void ExpectDashboardMetrics(ApiScript& api) {
  constexpr const char* kNames[] = {"server_version",
                                    "cluster_version",
                                    "server_id",
                                    "server_leader_changes_seen_total",
                                    "disk_backend_commit_duration_seconds",
                                    "disk_wal_fsync_duration_seconds",
                                    "disk_wal_write_bytes_total",
                                    "server_heartbeat_send_failures_total",
                                    "network_active_peers",
                                    "network_disconnected_peers_total",
                                    "network_peer_sent_bytes_total",
                                    "network_peer_sent_failures_total",
                                    "network_peer_received_bytes_total",
                                    "network_peer_received_failures_total",
                                    "network_peer_round_trip_time_seconds",
                                    "server_range_duration_seconds",
                                    "server_slow_read_indexes_total",
                                    "server_read_indexes_failed_total",
                                    "server_proposals_failed_total"};
  const std::string page = api.Http("GET", "/metrics").body;
  for (const std::string name : kNames)
    api.Require(absl::StrContains(page, "\netcd_" + name), "the metric " + name);
  for (const char* direction : {"sent", "received"}) {
    const std::string start =
        absl::StrCat("\netcd_network_client_grpc_", direction, "_bytes_total ");
    api.Require(absl::StrContains(page, start) && !absl::StrContains(page, start + "0"),
                "the bytes of clients are counted");
  }
}

void StatusAndMetrics(ApiScript& api) {
  api.Start(3);
  api.node = 1 + api.Below(3);
  const int64_t keys = api.Between(2, 10);
  api.Succeed("KV/Txn", PutsOf(keys, "abc"));
  api.Put("k0", "abc");
  for (int i = 0; i < 2; ++i) api.Refused("KV/Put", PutOf("k", "v", 9), kv::kLeaseNotFound);
  api.Succeed("KV/DeleteRange", RangeOf("k0"));
  api.Succeed("KV/Txn");
  const int64_t revision = api.AllKeys().header().revision();
  const pb::StatusResponse status = api.Status();
  api.Require(status.errors().empty() && !status.islearner() && status.dbsize() > 0 &&
                  status.header().revision() == revision &&
                  status.raftterm() == status.header().raft_term() &&
                  status.storageversion() == status.version(),
              "the status of a healthy voter");
  const auto index = static_cast<int64_t>(status.raftappliedindex());
  api.ExpectMetrics(
      {{"server_has_leader", 1},
       {"server_is_leader", status.leader() == api.node},
       {"server_is_learner", 0},
       {"server_proposals_committed_total", index},
       {"server_proposals_applied_total", index},
       {"server_proposals_pending", 0},
       {"server_slow_apply_total", 0},
       {"server_snapshot_apply_in_progress_total", 0},
       {"mvcc_db_open_read_transactions", 0},
       {absl::StrCat("network_known_peers{Local=\"", api.node, "\"}"), 2},
       {"mvcc_put_total", keys + 1},
       {"mvcc_delete_total", 1},
       {"mvcc_range_total", 1},
       {"mvcc_txn_total", 2},
       {"debugging_mvcc_keys_total", keys - 1},
       {"debugging_mvcc_total_put_size_in_bytes", 5 * (keys + 1)},
       {"debugging_mvcc_current_revision", revision},
       {R"(server_apply_duration_seconds_count{op="Put",success="true",version="v3"})", 1},
       {R"(server_apply_duration_seconds_count{op="Put",success="false",version="v3"})", 2}});
  ExpectDashboardMetrics(api);
}

}  // namespace

std::vector<ApiScenario> HttpScenarios() {
  return {{"gateway", GatewayPaths},
          {"gateway watches", GatewayWatches},
          {"gateway heartbeats", GatewayHeartbeats},
          {"http access", HttpAccessRules},
          {"metrics", StatusAndMetrics}};
}

}  // namespace lockstep::mixed
