// What Lockstep's own clients never send to a client port.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "framework/base/bytes.h"
#include "framework/edge/connection_limit.h"
#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

using Headers = std::vector<std::pair<std::string, std::string>>;

std::unique_ptr<runtime::Stream> Connect(Rig& rig) {
  return rig.host.network.Dial(rig.fiber, rig.Address(), rig.fiber.now() + rig.timeout).value();
}

// Returns what arrives promptly.
std::string Exchange(Rig& rig, const std::string& request) {
  const auto stream = Connect(rig);
  stream->Write(rig.fiber, request).IgnoreError();
  stream->SetReadDeadline(rig.fiber.now() + kPromptly);
  std::string response;
  char buffer[1024];
  while (const size_t count = stream->Read(rig.fiber, absl::MakeSpan(buffer)).value_or(0))
    response.append(buffer, count);
  return response;
}

// A connection with one request [RFC 9113]. Names and values must be shorter than 127 bytes.
std::string Http2Request(const std::string& method, const std::string& path, Headers headers,
                         const std::string& body) {
  std::string bytes = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  const auto add_frame = [&](char type, char flags, char stream, const std::string& payload) {
    base::AppendBigEndian(payload.size(), 3, bytes);
    bytes += std::string{type, flags, 0, 0, 0, stream} + payload;
  };
  headers.insert(
      headers.begin(),
      {{":method", method}, {":scheme", "http"}, {":path", path}, {":authority", "localhost"}});
  std::string block;
  for (const auto& [name, value] : headers) {
    block += '\0';
    for (const std::string& text : {name, value}) block += static_cast<char>(text.size()) + text;
  }
  constexpr char kData = 0, kHeaders = 1, kSettings = 4, kEndStream = 1, kEndHeaders = 4;
  add_frame(kSettings, 0, 0, "");
  add_frame(kHeaders, kEndHeaders, 1, block);
  add_frame(kData, kEndStream, 1, body);
  return bytes;
}

}  // namespace

void SendRawHttp(Stage stage) {
  const std::string post = "POST /v3/maintenance/status HTTP/1.1\r\nHost: localhost\r\n";
  // A gRPC message of two gzip members, each with one unknown field.
  const std::string member = "1f8b08000000000002031360040038301c7c02000000";
  const std::string gzipped = absl::HexStringToBytes("010000002c" + member + member);
  const Headers gzip = {{"content-type", "application/grpc"}, {"grpc-encoding", "gzip"}};
  const std::pair<std::string, const char*> exchanges[] = {
      {Http2Request("POST", "/grpc.health.v1.Health/Check", gzip, gzipped), "\x02\x08\x01"},
      {"HEAD /livez HTTP/1.1\r\nHost: localhost\r\n\r\n", " 200 OK"},
      {"DELETE /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n", " 405 "},
      {post + "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1\r\n}\r\n0\r\n\r\n", "raftIndex"},
      {Http2Request("GET", "/health", {}, ""), R"("health":"true")"},
      {Http2Request("POST", "/v3/maintenance/status", {{"grpc-timeout", "1S"}}, "{}"),
       "raftIndex"}};
  for (const auto& [request, words] : exchanges) {
    const std::string response = Exchange(stage.rig, request);
    stage.rig.Require(absl::StrContains(response, words),
                      "a wrong HTTP response: ", absl::CHexEscape(request), " gave ",
                      absl::CHexEscape(response));
  }
  for (const std::string& method : {AdminMethod("Nothing"), std::string("/no.Service/Method")})
    stage.rig.Expect(method, admin::v1::Empty(), Code::kUnimplemented);
}

void ExceedConnections(Stage stage) {
  Rig& rig = stage.rig;
  std::vector<std::unique_ptr<runtime::Stream>> idle;
  while (idle.size() < kConnectionsMax + edge::ConnectionLimit::kOverflowSlots)
    idle.push_back(Connect(rig));
  rig.Page("/health", 503, "TOO MANY CONNECTIONS");
  rig.Require(rig.Metrics()["lockstep_client_connections_dropped_total"] > 0,
              "the connection limit drops nothing");
  rig.Require(rig.channels[rig.node].is_connected(),
              "the connection limit drops an old connection");
  idle.clear();
  rig.fiber.SleepFor(kPromptly);
  rig.Page("/health", 200);
}

}  // namespace lockstep::serial
