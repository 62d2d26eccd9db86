// The gateway in front of gRPC handlers: unary calls, streams, errors, metadata.
#include "framework/gateway/gateway.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/edge/http/http_registry.h"
#include "framework/edge/http/web_socket.h"
#include "kv/gateway/routes.h"
#include "kv/proto/rpc.pb.h"
#include "tests/framework/edge/memory_network.h"

namespace lockstep::kv {
namespace {

using edge::GrpcCode;
using edge::GrpcStatus;
using edge::HttpResponse;

constexpr char kNobody[] = R"({"error":"unknown service etcdserverpb.Lease",)"
                           R"("message":"unknown service etcdserverpb.Lease","code":12})";

// Keeps what it was asked, and answers as a test says.
class GatewayTest : public testing::Test {
 protected:
  GatewayTest() {
    pages_.AddGet("/health",
                  [](Fiber&, const edge::HttpRequest&) { return edge::PlainText(200, "well"); });
    registry_.AddUnary(
        "/etcdserverpb.KV/Range",
        [this](Fiber& fiber, const edge::GrpcRequest& request, std::string* response) {
          CHECK(range_.ParseFromArray(request.message.data(),
                                      static_cast<int>(request.message.size())));
          token_ = std::string(request.metadata.Find("authorization").value_or(""));
          needs_leader_ = std::string(request.metadata.Find("hasleader").value_or(""));
          peer_ = request.peer;
          if (!request.room.Reserve(fiber, 1000)) return request.room.Busy();
          const absl::Cleanup over = [this] { ++ended_; };
          if (range_.key() == "slow") fiber.SleepUntil(kNoDeadline);
          etcdserverpb::RangeResponse answer;
          answer.mutable_header()->set_revision(3);
          answer.set_count(1);
          answer.SerializeToString(response);
          return status_;
        });
    registry_.AddStreaming("/etcdserverpb.Watch/Watch",
                           [this](Fiber& fiber, const edge::GrpcRequest&,
                                  edge::GrpcServerStream& stream) { return Watch(fiber, stream); });
    registry_.AddStreaming(
        "/etcdserverpb.Maintenance/Snapshot",
        [this](Fiber& fiber, const edge::GrpcRequest&, edge::GrpcServerStream& stream) {
          std::string request;
          EXPECT_TRUE(stream.Read(fiber, &request));
          EXPECT_FALSE(stream.Read(fiber, &request));
          return status_;
        });
  }

  // A line for each watch that is asked for, then one per second.
  GrpcStatus Watch(Fiber& fiber, edge::GrpcServerStream& stream) {
    const absl::Cleanup over = [this] { ++ended_; };
    etcdserverpb::WatchResponse response;
    std::string bytes;
    while (stream.Read(fiber, &bytes)) {
      etcdserverpb::WatchRequest request;
      CHECK(request.ParseFromString(bytes));
      response.set_created(true);
      response.set_cancel_reason(request.create_request().key());
      stream.Write(fiber, response.SerializeAsString());
    }
    for (int i = 0; i < events_; ++i) {
      fiber.SleepFor(Seconds(1));
      response.Clear();
      response.set_watch_id(i + 1);
      response.set_cancel_reason(event_text_);
      stream.Write(fiber, response.SerializeAsString());
    }
    return status_;
  }

  void InFiber(const std::function<void(Fiber&)>& body) {
    bool done = false;
    fiber::Scope fibers(scheduler_);
    fibers.Spawn("test", [&](Fiber& fiber) {
      body(fiber);
      done = true;
    });
    ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return done; }));
  }
  HttpResponse Post(const std::string& path, const std::string& body) {
    request_.method = "POST";
    request_.target = path;
    request_.body = body;
    return Ask();
  }
  HttpResponse Ask() {
    HttpResponse response;
    InFiber([&](Fiber& fiber) { response = gateway_.Handle(fiber, request_); });
    return response;
  }
  // All pieces of an answer.
  std::vector<std::string> Pieces(HttpResponse response) {
    std::vector<std::string> all = {response.body};
    InFiber([&](Fiber& fiber) {
      while (response.more) {
        const auto piece = response.more(fiber);
        if (!piece) return;
        all.push_back(*piece);
      }
    });
    return all;
  }

  fiber::Scheduler scheduler_;
  edge::NoTrace trace_;
  edge::GrpcRegistry registry_;
  edge::HttpRegistry pages_;
  edge::GrpcServer server_{scheduler_, trace_, registry_};
  gateway::Gateway gateway_{GatewayApi(), server_, pages_};
  edge::HttpRequest request_;

  GrpcStatus status_;
  int events_ = 0;
  std::string event_text_;
  int ended_ = 0;
  etcdserverpb::RangeRequest range_;
  std::string token_;
  std::string needs_leader_;
  std::string peer_;
};

TEST_F(GatewayTest, CallsTheHandlerThatGrpcClientsCall) {
  request_.headers.Add("authorization", "token.7");
  request_.headers.Add("Grpc-Metadata-HasLeader", "true");
  request_.headers.Add("X-Other", "no");
  request_.peer = "10.0.0.9:5";
  const HttpResponse response = Post("/v3/kv/range", R"({"key":"Zm9v"} anything)");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, R"({"header":{"revision":"3"},"count":"1"})");
  EXPECT_EQ(response.headers.Find("Content-Type"), "application/json");
  EXPECT_EQ(range_.key(), "foo");
  EXPECT_EQ(token_, "token.7");
  EXPECT_EQ(needs_leader_, "true");
  EXPECT_EQ(peer_, "10.0.0.9:5");
  // No body is a request without fields.
  EXPECT_EQ(Post("/v3beta/kv/range", "null").status, 200);
  EXPECT_EQ(Post("/v3beta/kv/range", "").status, 200);
  EXPECT_EQ(range_.key(), "");
}

TEST_F(GatewayTest, ErrorsHaveEtcdsFormAndStatus) {
  const std::pair<GrpcCode, int> codes[] = {
      {GrpcCode::kInvalidArgument, 400},   {GrpcCode::kOutOfRange, 400},
      {GrpcCode::kUnauthenticated, 401},   {GrpcCode::kPermissionDenied, 403},
      {GrpcCode::kNotFound, 404},          {GrpcCode::kFailedPrecondition, 412},
      {GrpcCode::kResourceExhausted, 429}, {GrpcCode::kUnknown, 500},
      {GrpcCode::kUnavailable, 503},       {GrpcCode::kDeadlineExceeded, 504}};
  for (const auto& [code, http_status] : codes) {
    status_ = GrpcStatus(code, "a \"b\"\n");
    const HttpResponse response = Post("/v3/kv/range", "{}");
    EXPECT_EQ(response.status, http_status);
    EXPECT_EQ(response.body, absl::StrCat(R"({"error":"a \"b\"\n","message":"a \"b\"\n","code":)",
                                          static_cast<int>(code), "}"));
  }
  const HttpResponse malformed = Post("/v3/kv/range", "xx");
  EXPECT_EQ(malformed.status, 400);
  EXPECT_EQ(malformed.body,
            R"({"error":"invalid character 'x' looking for beginning of value",)"
            R"("message":"invalid character 'x' looking for beginning of value","code":3})");
}

TEST_F(GatewayTest, WhatIsNoCallIsToldAsByEtcd) {
  EXPECT_EQ(Post("/v3/kv/nothing", "{}").body, "Not Found\n");
  EXPECT_EQ(Post("/v3/kv/nothing", "{}").status, 404);
  request_.target = "/v3/kv/range";
  request_.method = "GET";
  EXPECT_EQ(Ask().body, "Method Not Allowed\n");
  EXPECT_EQ(Ask().status, 405);
  request_.target = "/health";
  EXPECT_EQ(Ask().body, "well");
  const HttpResponse missing = Post("/v3/lease/grant", "{}");
  EXPECT_EQ(missing.status, 501);
  EXPECT_EQ(missing.body, kNobody);
}

TEST_F(GatewayTest, EndsACallAtItsDeadline) {
  request_.headers.Add("Grpc-Timeout", "2500m");
  const HttpResponse late = Post("/v3/kv/range", R"({"key":"c2xvdw=="})");
  EXPECT_EQ(late.status, 504);
  EXPECT_EQ(ended_, 1);
  EXPECT_EQ(scheduler_.now(), MonoTime{} + Milliseconds(2500));
  events_ = 1000;
  // That it was made, two events, and why there are no more.
  EXPECT_EQ(Pieces(Post("/v3/watch", "{}")).size(), 4u);
  request_.headers = {};
  request_.headers.Add("Grpc-Timeout", "soon");
  EXPECT_EQ(
      Post("/v3/kv/range", "{}").body,
      R"({"error":"invalid grpc-timeout: soon","message":"invalid grpc-timeout: soon","code":3})");
}

TEST_F(GatewayTest, CallsAreCountedAsThoseOfAnyClient) {
  events_ = 1000;
  const auto counts_of = [&](const char* method) -> const edge::GrpcCounts& {
    return *registry_.Find(method)->counts;
  };
  const edge::GrpcCounts& ranges = counts_of("/etcdserverpb.KV/Range");
  Post("/v3/kv/range", R"({"key":"Zm9v"})");
  status_ = GrpcStatus(GrpcCode::kUnavailable, "etcdserver: no leader");
  Post("/v3/kv/range", R"({"key":"Zm9v"})");
  EXPECT_EQ(ranges.started, 2u);
  EXPECT_EQ(ranges.received_bytes, 10u);
  EXPECT_EQ(ranges.sent, 1u);
  EXPECT_EQ(ranges.ended[static_cast<size_t>(GrpcCode::kOk)], 1u);
  EXPECT_EQ(ranges.ended[static_cast<size_t>(GrpcCode::kUnavailable)], 1u);
  const edge::GrpcCounts& watches = counts_of("/etcdserverpb.Watch/Watch");
  const uint64_t& left = watches.ended[static_cast<size_t>(GrpcCode::kCancelled)];
  {
    const HttpResponse watch = Post("/v3/watch", "{}");
    EXPECT_EQ(watches.started, 1u);
    EXPECT_EQ(watches.received, 1u);
    EXPECT_EQ(left, 0u);
  }
  EXPECT_EQ(left, 1u);
}

TEST_F(GatewayTest, MoreCallsThanAreAllowedWaitForTheOthers) {
  events_ = 1000;
  gateway::Gateway gateway(GatewayApi(), server_, pages_, 1);
  request_.method = "POST";
  request_.body = "{}";
  request_.headers.Add("Grpc-Timeout", "5S");
  const auto ask = [&](const char* path) {
    HttpResponse response;
    request_.target = path;
    InFiber([&](Fiber& fiber) { response = gateway.Handle(fiber, request_); });
    return response;
  };
  std::optional<HttpResponse> watch = ask("/v3/watch");
  EXPECT_EQ(watch->status, 200);
  EXPECT_EQ(ask("/v3/kv/range").status, 504);
  watch.reset();
  EXPECT_EQ(ask("/v3/kv/range").status, 200);
}

TEST_F(GatewayTest, RefusesRequestsThatAreTooLarge) {
  const std::string body = R"({"key":")" + std::string(4'000'000, 'A') + "\"}";
  const HttpResponse response = Post("/v3/kv/range", body);
  EXPECT_EQ(response.status, 429);
  EXPECT_NE(response.body.find("grpc: received message larger than max (3000005 vs. 2097152)"),
            std::string::npos)
      << response.body;
}

TEST_F(GatewayTest, StreamsALineForEveryMessage) {
  events_ = 2;
  const auto pieces = Pieces(
      Post("/v3/watch",
           R"({"create_request":{"key":"YQ=="}} {"create_request":{"key":"Yg=="}} nonsense)"));
  EXPECT_EQ(pieces,
            (std::vector<std::string>{"{\"result\":{\"created\":true,\"cancel_reason\":\"a\"}}\n"
                                      "{\"result\":{\"created\":true,\"cancel_reason\":\"b\"}}\n",
                                      "{\"result\":{\"watch_id\":\"1\"}}\n",
                                      "{\"result\":{\"watch_id\":\"2\"}}\n"}));
  EXPECT_EQ(ended_, 1);
}

// They are handed on some at a time, as fast as they are read.
TEST_F(GatewayTest, ABodyMayHaveAnyNumberOfRequests) {
  registry_.AddStreaming(
      "/etcdserverpb.Lease/LeaseKeepAlive",
      [](Fiber& fiber, const edge::GrpcRequest&, edge::GrpcServerStream& stream) {
        etcdserverpb::LeaseKeepAliveRequest request;
        etcdserverpb::LeaseKeepAliveResponse response;
        for (std::string bytes; stream.Read(fiber, &bytes);) {
          CHECK(request.ParseFromString(bytes));
          fiber.SleepFor(Milliseconds(1));
          response.set_id(request.id());
          stream.Write(fiber, response.SerializeAsString());
        }
        return GrpcStatus();
      });
  std::string body;
  std::string expected;
  for (int id = 1; id <= 1000; ++id) {
    absl::StrAppend(&body, "{\"ID\":", id, "}");
    absl::StrAppend(&expected, "{\"result\":{\"ID\":\"", id, "\"}}\n");
  }
  EXPECT_EQ(absl::StrJoin(Pieces(Post("/v3/lease/keepalive", body + "nonsense")), ""), expected);
}

TEST_F(GatewayTest, TellsHowAStreamFailed) {
  status_ = GrpcStatus(GrpcCode::kUnavailable, "etcdserver: no leader");
  const std::string error =
      R"({"error":{"grpc_code":14,"http_code":503,)"
      R"("message":"etcdserver: no leader","http_status":"Service Unavailable"}})";
  // Before anything was said, by the status as well.
  HttpResponse at_once = Post("/v3/maintenance/snapshot", "");
  EXPECT_EQ(at_once.status, 503);
  EXPECT_EQ(Pieces(at_once), std::vector<std::string>{error});
  HttpResponse later = Post("/v3/watch", "{}");
  EXPECT_EQ(later.status, 200);
  EXPECT_EQ(Pieces(later), (std::vector<std::string>{"{\"result\":{\"created\":true}}\n", error}));
  // What makes no sense is another matter.
  const HttpResponse malformed = Post("/v3/watch", "xx");
  EXPECT_EQ(malformed.status, 500);
  EXPECT_EQ(malformed.body,
            R"({"error":"invalid character 'x' looking for beginning of value",)"
            R"("message":"invalid character 'x' looking for beginning of value","code":2})");
}

TEST_F(GatewayTest, AStreamEndsWithItsAnswer) {
  events_ = 1000;
  {
    const HttpResponse response = Post("/v3/watch", "{}");
    InFiber([](Fiber& fiber) { fiber.SleepFor(Seconds(5)); });
    EXPECT_EQ(ended_, 0);
  }
  EXPECT_EQ(ended_, 1);
  EXPECT_EQ(server_.budget().responses.used_bytes(), 0u);
}

// What a client says and hears over a WebSocket, without the frames.
TEST_F(GatewayTest, OverAWebSocketAClientGoesOnAsking) {
  request_.headers.Add("Connection", "Upgrade");
  request_.headers.Add("Upgrade", "websocket");
  request_.headers.Add("Sec-WebSocket-Key", "x");
  request_.headers.Add("Sec-WebSocket-Protocol", "Bearer, token.7");
  request_.target = "/v3/watch";
  const HttpResponse watch = Ask();
  ASSERT_EQ(watch.status, 101);
  EXPECT_EQ(watch.headers.Find("Sec-WebSocket-Protocol"), "Bearer");
  // (Frames of a client are masked; with zeros they are as they were.)
  const auto frame = [](const std::string& text) {
    std::string bytes = edge::EncodeWebSocketMessage(edge::WebSocketKind::kText, text);
    bytes[1] = static_cast<char>(bytes[1] | 0x80);
    return bytes.insert(2, 4, '\0');
  };
  const auto told = [](const std::string& text) {
    return edge::EncodeWebSocketMessage(edge::WebSocketKind::kText, text);
  };
  const std::string end = edge::EncodeWebSocketEnd(edge::WebSocketEnd::kNormal);
  const auto talk = [&](const HttpResponse& answer, const std::vector<std::string>& said) {
    edge::MemoryNetwork network;
    const auto pair = network.Pair();
    edge::MemoryStream* const client = pair.first.get();
    std::string heard;
    InFiber([&, own = pair.second.get()](Fiber& fiber) {
      fiber::Scope fibers(scheduler_);
      fibers.Spawn("client", [&](Fiber& talking) {
        for (const std::string& text : said) {
          EXPECT_TRUE(client->Write(talking, frame(text)).ok());
          talking.SleepFor(Seconds(5));
        }
      });
      answer.take_over(fiber, *own);
      char buffer[1000];
      heard.assign(buffer, client->Read(fiber, absl::MakeSpan(buffer)).value_or(0));
    });
    return heard;
  };
  EXPECT_EQ(talk(watch, {R"({"create_request":{"key":"YQ=="}})",
                         R"({"create_request":{"key":"Yg=="}})", "x"}),
            told(R"({"result":{"created":true,"cancel_reason":"a"}})") +
                told(R"({"result":{"created":true,"cancel_reason":"b"}})") + end);
  EXPECT_EQ(ended_, 1);
  request_.target = "/v3/kv/range";
  EXPECT_EQ(talk(Ask(), {R"({"key":"Zm9v"})"}),
            told(R"({"header":{"revision":"3"},"count":"1"})") + end);
  EXPECT_EQ(token_, "Bearer token.7");
  request_.target = "/v3/lease/keepalive";
  EXPECT_EQ(Ask().status, 501);
}

TEST_F(GatewayTest, AWebSocketThatGetsNoTurnIsToldSo) {
  events_ = 1000;
  gateway::Gateway gateway(GatewayApi(), server_, pages_, 1);
  request_.headers.Add("Connection", "Upgrade");
  request_.headers.Add("Upgrade", "websocket");
  request_.headers.Add("Sec-WebSocket-Key", "x");
  request_.headers.Add("Grpc-Timeout", "5S");
  request_.target = "/v3/watch";
  edge::MemoryNetwork network;
  const auto pair = network.Pair();
  std::string heard(1000, ' ');
  InFiber([&](Fiber& fiber) {
    const HttpResponse other = gateway.Handle(fiber, {"POST", "/v3/watch", {}, "{}"});
    gateway.Handle(fiber, request_).take_over(fiber, *pair.second);
    heard.resize(pair.first->Read(fiber, absl::MakeSpan(heard)).value_or(0));
  });
  EXPECT_NE(heard.find(R"("grpc_code":4,)"), heard.npos) << heard;
}

// What is behind a frame of which only a part went out is no frame.
TEST_F(GatewayTest, AWebSocketEndsWithTheFirstMessageThatNobodyTakes) {
  events_ = 1000;
  event_text_ = std::string(10'000, 'x');
  request_.headers.Add("Connection", "Upgrade");
  request_.headers.Add("Upgrade", "websocket");
  request_.headers.Add("Sec-WebSocket-Key", "x");
  request_.target = "/v3/watch";
  const HttpResponse watch = Ask();
  ASSERT_EQ(watch.status, 101);
  edge::MemoryNetwork network;
  const auto pair = network.Pair();
  InFiber([&](Fiber& fiber) {
    fiber::Scope fibers(scheduler_);
    // It has asked for all that it wants, and goes on sending, but reads nothing.
    fibers.Spawn("client", [&](Fiber& talking) {
      const std::string nonsense("\x81\x81\0\0\0\0x", 7);
      while (pair.first->Write(talking, nonsense).ok()) talking.SleepFor(Seconds(10));
    });
    const MonoTime begun = fiber.now();
    watch.take_over(fiber, *pair.second);
    EXPECT_LT(fiber.now() - begun, Seconds(60));
  });
}

// Answers every request with its bytes, as long as there is room, and leaves the call open.
class Keeper final : public edge::GrpcStreamKeeper {
 public:
  explicit Keeper(int& ended) : ended_(ended) {}
  ~Keeper() override { ++ended_; }
  void OnReadable(edge::GrpcOpenStream& stream) override {
    stream_ = &stream;
    OnRoom();
  }
  void OnRoom() override {
    std::string message;
    while (stream_->HasRoom(0)) {
      if (stream_->Read(&message) != edge::GrpcOpenStream::Taken::kMessage) return;
      etcdserverpb::WatchResponse response;
      response.set_watch_id(++answered_);
      response.set_cancel_reason(std::string(400'000, 'x'));
      const std::string bytes = response.SerializeAsString();
      const absl::string_view pieces[] = {absl::string_view(bytes).substr(0, 10),
                                          absl::string_view(bytes).substr(10)};
      stream_->Write(pieces);
    }
  }
  void OnDrain() override {}

 private:
  int& ended_;
  edge::GrpcOpenStream* stream_ = nullptr;
  int answered_ = 0;
};

TEST_F(GatewayTest, ACallMayGoOnWithoutItsHandler) {
  registry_.AddStreaming("/etcdserverpb.Lease/LeaseKeepAlive",
                         [this](Fiber&, const edge::GrpcRequest&, edge::GrpcServerStream& stream) {
                           stream.KeepOpen(std::make_unique<Keeper>(ended_));
                           return GrpcStatus();
                         });
  std::string body;
  for (int i = 0; i < 10; ++i) body += "{}";
  {
    const HttpResponse response = Post("/v3/lease/keepalive", body);
    EXPECT_EQ(response.status, 200);
    // (Their long texts are no fields of this answer: they count until they are JSON.)
    std::string lines = response.body;
    InFiber([&](Fiber& fiber) {
      while (std::count(lines.begin(), lines.end(), '\n') < 10) {
        lines += response.more(fiber).value_or("ended\n");
      }
    });
    EXPECT_EQ(lines.find("ended"), std::string::npos);
    // It ends with its client, not with the last request.
    EXPECT_EQ(ended_, 0);
  }
  EXPECT_EQ(ended_, 1);
  EXPECT_EQ(server_.budget().responses.used_bytes(), 0u);
}

TEST_F(GatewayTest, AStreamThatNobodyReadsWaits) {
  events_ = 1000;
  event_text_ = std::string(10'000, 'x');
  const HttpResponse response = Post("/v3/watch", "{}");
  InFiber([](Fiber& fiber) { fiber.SleepFor(Seconds(500)); });
  EXPECT_LT(server_.budget().responses.used_bytes(), 1'100'000u);
  EXPECT_GT(server_.budget().responses.used_bytes(), 1'000'000u);
}

}  // namespace
}  // namespace lockstep::kv
