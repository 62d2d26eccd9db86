// HTTP/1.1: client against server over streams in memory, and what hostile clients send.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/http/http_client.h"
#include "framework/edge/http/http_server.h"
#include "tests/framework/edge/memory_network.h"

namespace lockstep::edge {
namespace {

class Echo final : public HttpHandler {
 public:
  HttpResponse Handle(Fiber& fiber, const HttpRequest& request) override {
    ++handled;
    if (request.path() == "/slow") fiber.SleepFor(Seconds(3));
    HttpResponse response;
    if (request.path() == "/forever") Wait(fiber);
    if (request.path() == "/endless") {
      response.more = [this](Fiber& streaming) {
        Wait(streaming);
        return std::nullopt;
      };
      return response;
    }
    if (request.path() == "/pieces") {
      response.body = "0";
      response.more = [i = 0](Fiber& streaming) mutable -> std::optional<std::string> {
        if (i == 3) return std::nullopt;
        streaming.SleepFor(Seconds(20));
        return absl::StrCat(",", ++i);
      };
      return response;
    }
    if (request.path() == "/nothing") {
      response.status = 204;
      return response;
    }
    response.headers.Add("Content-Type", "text/plain");
    response.body = absl::StrCat(request.method, " ", request.target, " ", request.body);
    return response;
  }
  HttpResponse Refuse(const HttpRefusal& refusal) override {
    return {refusal.status, {}, absl::StrCat("refused: ", refusal.reason)};
  }
  int handled = 0;
  int waiting = 0;

 private:
  void Wait(Fiber& fiber) {
    const absl::Cleanup gone = [this] { --waiting; };
    ++waiting;
    fiber.SleepUntil(kNoDeadline);
  }
};

struct World final {
  explicit World(HttpServerOptions options = {}, size_t chunk_bytes = SIZE_MAX)
      : server(scheduler, trace, echo, options), fibers(scheduler) {
    network.chunk_bytes_max = chunk_bytes;
    listener = *network.Listen("hub");
    fibers.Spawn("serve", [this](Fiber& fiber) { server.Serve(fiber, *listener); });
  }
  void Run(const std::function<void(Fiber&)>& body) {
    bool done = false;
    fibers.Spawn("client", [&](Fiber& fiber) {
      body(fiber);
      done = true;
    });
    ASSERT_TRUE(RunUntil(scheduler, [&] { return done; }));
  }
  // What the server answers to these bytes until it closes the connection.
  std::string Raw(const std::string& bytes) {
    std::string all;
    Run([&](Fiber& fiber) {
      const auto stream = *network.Dial(fiber, "hub", kNoDeadline);
      EXPECT_TRUE(stream->Write(fiber, bytes).ok());
      char buffer[100];
      for (;;) {
        const auto count = stream->Read(fiber, absl::MakeSpan(buffer, sizeof(buffer)));
        if (!count.ok() || *count == 0) return;
        all.append(buffer, *count);
      }
    });
    return all;
  }

  fiber::Scheduler scheduler;
  NoTrace trace;
  MemoryNetwork network;
  Echo echo;
  std::unique_ptr<runtime::Listener> listener;
  HttpServer server;
  fiber::Scope fibers;
};

HttpRequest Post(const std::string& target, const std::string& body) {
  HttpRequest request;
  request.method = "POST";
  request.target = target;
  request.body = body;
  return request;
}

TEST(Http, AnswersManyRequestsOverOneConnection) {
  World world;
  HttpClient client(world.network, "hub");
  world.Run([&](Fiber& fiber) {
    for (int i = 0; i < 5; ++i) {
      const auto answer =
          client.Send(fiber, Post(absl::StrCat("/e?i=", i), "body"), fiber.now() + Seconds(1));
      ASSERT_TRUE(answer.ok()) << answer.status();
      EXPECT_EQ(answer->body, absl::StrCat("POST /e?i=", i, " body"));
      EXPECT_EQ(answer->headers.Find("content-type"), "text/plain");
    }
  });
  EXPECT_EQ(world.network.dials, 1);
}

TEST(Http, CarriesLargeBodiesInSmallPieces) {
  World world({}, 7);
  world.network.pipe_bytes = 100;
  HttpClient client(world.network, "hub");
  const std::string body(20'000, 'x');
  world.Run([&](Fiber& fiber) {
    const auto answer = client.Send(fiber, Post("/", body), kNoDeadline);
    ASSERT_TRUE(answer.ok()) << answer.status();
    EXPECT_EQ(answer->body, "POST / " + body);
  });
}

TEST(Http, AnAnswerOfUnknownLengthComesInChunksAndKeepsItsConnection) {
  const std::string answer = World().Raw(
      "GET /pieces HTTP/1.1\r\nHost: h\r\n\r\nGET /next HTTP/1.1\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(absl::StrContains(answer,
                                "Transfer-Encoding: chunked\r\nX-Accel-Buffering: no\r\n"
                                "\r\n1\r\n0\r\n"
                                "2\r\n,1\r\n2\r\n,2\r\n2\r\n,3\r\n0\r\n\r\nHTTP/1.1 200"))
      << answer;
  EXPECT_FALSE(absl::StrContains(answer.substr(0, answer.find("\r\n\r\n")), "Content-Length"));
  EXPECT_TRUE(absl::EndsWith(answer, "GET /next ")) << answer;
  // A client of whole answers gets it whole.
  World world;
  HttpClient client(world.network, "hub");
  world.Run([&](Fiber& fiber) {
    HttpRequest request;
    request.target = "/pieces";
    const auto whole = client.Send(fiber, request, fiber.now() + Seconds(100));
    ASSERT_TRUE(whole.ok()) << whole.status();
    EXPECT_EQ(whole->body, "0,1,2,3");
  });
}

TEST(Http, ForHttp10AnAnswerOfUnknownLengthEndsWithItsConnection) {
  const std::string answer = World().Raw("GET /pieces HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
  EXPECT_TRUE(absl::EndsWith(answer, "\r\n\r\n0,1,2,3")) << answer;
  EXPECT_TRUE(absl::StrContains(answer, "Connection: close\r\n"));
}

TEST(Http, AHandlerEndsWhenNobodyWaitsForIt) {
  for (const char* path : {"/forever", "/endless"}) {
    World world;
    world.Run([&](Fiber& fiber) {
      const auto stream = *world.network.Dial(fiber, "hub", kNoDeadline);
      EXPECT_TRUE(stream->Write(fiber, absl::StrCat("GET ", path, " HTTP/1.1\r\n\r\n")).ok());
      fiber.SleepFor(Seconds(5));
      EXPECT_EQ(world.echo.waiting, 1) << path;
      stream->CloseWrite();
      fiber.SleepFor(Seconds(1));
      EXPECT_EQ(world.echo.waiting, 0) << path;
      EXPECT_EQ(world.server.connections(), 0u) << path;
    });
  }
}

TEST(Http, WhatIsSentEarlyIsNotLostWhileAHandlerTakesLong) {
  World world;
  world.Run([&](Fiber& fiber) {
    const auto stream = *world.network.Dial(fiber, "hub", kNoDeadline);
    EXPECT_TRUE(stream->Write(fiber, "GET /slow HTTP/1.1\r\n\r\n").ok());
    fiber.SleepFor(Seconds(2));
    EXPECT_TRUE(stream->Write(fiber, "GET /next HTTP/1.1\r\nConnection: close\r\n\r\n").ok());
    std::string all;
    char buffer[1000];
    for (;;) {
      const auto count = stream->Read(fiber, absl::MakeSpan(buffer, sizeof(buffer)));
      if (!count.ok() || *count == 0) break;
      all.append(buffer, *count);
    }
    EXPECT_TRUE(absl::StrContains(all, "GET /slow HTTP/1.1 200 OK")) << all;
    EXPECT_TRUE(absl::EndsWith(all, "GET /next ")) << all;
  });
}

TEST(Http, DialsAgainWhenTheServerHasClosedAKeptConnection) {
  HttpServerOptions options;
  options.idle_timeout = Seconds(1);
  World world(options);
  HttpClient client(world.network, "hub");
  world.Run([&](Fiber& fiber) {
    EXPECT_TRUE(client.Send(fiber, Post("/", "1"), fiber.now() + Seconds(1)).ok());
    fiber.SleepFor(Seconds(5));
    EXPECT_TRUE(client.Send(fiber, Post("/", "2"), fiber.now() + Seconds(1)).ok());
  });
  EXPECT_EQ(world.network.dials, 2);
  EXPECT_EQ(world.echo.handled, 2);
}

TEST(Http, SaysThatTheServerIsTooSlow) {
  World world;
  HttpClient client(world.network, "hub");
  world.Run([&](Fiber& fiber) {
    const auto answer = client.Send(fiber, Post("/slow", ""), fiber.now() + Seconds(1));
    EXPECT_TRUE(absl::IsDeadlineExceeded(answer.status())) << answer.status();
    // The late answer is not taken for the next one's.
    const auto next = client.Send(fiber, Post("/next", ""), fiber.now() + Seconds(1));
    ASSERT_TRUE(next.ok());
    EXPECT_EQ(next->body, "POST /next ");
  });
}

TEST(Http, SaysThatNobodyIsThere) {
  World world;
  HttpClient client(world.network, "nobody");
  world.Run([&](Fiber& fiber) {
    EXPECT_TRUE(absl::IsUnavailable(client.Send(fiber, Post("/", ""), kNoDeadline).status()));
  });
}

TEST(Http, RefusesWhatIsMalformedInTheHandlersWords) {
  for (const char* bytes :
       {"nonsense\r\n\r\n", "GET / HTTP/1.1\r\nbad header\r\n\r\n", "GET /\r\n\r\n",
        "POST / HTTP/1.1\r\nContent-Length: -1\r\n\r\n", "\x16\x03\x01\x02\x00\x01\x00\x01",
        "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"}) {
    const std::string answer = World().Raw(bytes);
    EXPECT_TRUE(absl::StartsWith(answer, "HTTP/1.1 400 Bad Request\r\n")) << bytes << answer;
    EXPECT_TRUE(absl::StrContains(answer, "refused: ")) << answer;
    EXPECT_TRUE(absl::StrContains(answer, "Connection: close")) << answer;
  }
}

TEST(Http, RefusesWhatIsTooLarge) {
  HttpServerOptions options;
  options.limits = {.header_bytes_max = 1000, .body_bytes_max = 2000};
  const std::string huge = "GET / HTTP/1.1\r\nA: " + std::string(5000, 'a') + "\r\n\r\n";
  EXPECT_TRUE(absl::StartsWith(World(options).Raw(huge), "HTTP/1.1 431"));
  // (Before the body has arrived.)
  const std::string announced = "POST / HTTP/1.1\r\nContent-Length: 2001\r\n\r\n";
  EXPECT_TRUE(absl::StartsWith(World(options).Raw(announced), "HTTP/1.1 413"));
  std::string chunked = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
  for (int i = 0; i < 21; ++i) chunked += "64\r\n" + std::string(100, 'c') + "\r\n";
  EXPECT_TRUE(absl::StartsWith(World(options).Raw(chunked), "HTTP/1.1 413"));
}

TEST(Http, CutsOffWhoStalls) {
  EXPECT_TRUE(absl::StartsWith(World().Raw("GET / HTT"), "HTTP/1.1 408"));
  EXPECT_TRUE(absl::StartsWith(World().Raw("POST / HTTP/1.1\r\nContent-Length: 5\r\n\r\nab"),
                               "HTTP/1.1 408"));
  // Who says nothing at all hears nothing.
  EXPECT_EQ(World().Raw(""), "");
}

TEST(Http, TellsWhoWaitsToGoOn) {
  World world;
  const std::string answer = world.Raw(
      "POST /a HTTP/1.1\r\nExpect: 100-continue\r\nConnection: close\r\n"
      "Content-Length: 2\r\n\r\nhi");
  EXPECT_TRUE(absl::EndsWith(answer, "POST /a hi")) << answer;
}

// What clients, proxies and monitors send, as RFC 9110 and 9112 allow it.

TEST(HttpAsSpoken, HeadGetsTheHeaderOfGetAndNoBody) {
  const std::string answer =
      World().Raw("HEAD /a HTTP/1.1\r\n\r\nGET /b HTTP/1.1\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(absl::StrContains(answer, "Content-Length: 7\r\n\r\nHTTP/1.1 200 OK\r\n")) << answer;
  EXPECT_TRUE(absl::EndsWith(answer, "\r\n\r\nGET /b ")) << answer;
  // Nor does an answer without end keep anybody.
  EXPECT_TRUE(absl::EndsWith(World().Raw("HEAD /pieces HTTP/1.1\r\nConnection: close\r\n\r\n"),
                             "\r\n\r\n"));
}

TEST(HttpAsSpoken, AClientWaitsForNoBodyWhereThereIsNone) {
  World world;
  HttpClient client(world.network, "hub");
  world.Run([&](Fiber& fiber) {
    HttpRequest head;
    head.method = "HEAD";
    const auto answer = client.Send(fiber, head, fiber.now() + Seconds(1));
    ASSERT_TRUE(answer.ok()) << answer.status();
    EXPECT_EQ(answer->body, "");
    EXPECT_EQ(answer->headers.Find("Content-Length"), "6");
    const auto nothing = client.Send(fiber, Post("/nothing", "x"), fiber.now() + Seconds(1));
    ASSERT_TRUE(nothing.ok()) << nothing.status();
    EXPECT_EQ(nothing->status, 204);
    EXPECT_FALSE(nothing->headers.Find("Content-Length").has_value());
    const auto next = client.Send(fiber, Post("/next", "x"), fiber.now() + Seconds(1));
    ASSERT_TRUE(next.ok()) << next.status();
    EXPECT_EQ(next->body, "POST /next x");
  });
  EXPECT_EQ(world.network.dials, 1);
}

TEST(HttpAsSpoken, WhoWaitsIsToldToGoOnHoweverHeAsks) {
  for (const std::string version : {"1.1", "1.0"}) {
    World world;
    world.Run([&](Fiber& fiber) {
      const auto stream = *world.network.Dial(fiber, "hub", kNoDeadline);
      const std::string header = absl::StrCat(
          "POST /a HTTP/", version, "\r\nExpect: 100-Continue\r\nContent-Length: 2\r\n\r\n");
      ASSERT_TRUE(stream->Write(fiber, header).ok());
      stream->SetReadDeadline(fiber.now() + Seconds(1));
      char buffer[100];
      const auto count = stream->Read(fiber, absl::MakeSpan(buffer, sizeof(buffer)));
      // (HTTP/1.0 knows no such answer, and would take it for the last one.)
      if (version == "1.0") {
        EXPECT_TRUE(absl::IsDeadlineExceeded(count.status())) << count.status();
        return;
      }
      ASSERT_TRUE(count.ok()) << count.status();
      EXPECT_EQ(std::string(buffer, *count), "HTTP/1.1 100 Continue\r\n\r\n");
    });
  }
}

TEST(HttpAsSpoken, OfAWholeUrlThePathCounts) {
  const std::pair<const char*, const char*> forms[] = {
      {"http://hub:80/a/b?c=d", "GET /a/b?c=d "},
      {"HTTPS://hub", "GET / "},
      {"http://hub?x=1", "GET /?x=1 "},
      {"/a?u=http://b/c", "GET /a?u=http://b/c "},
      {"*", "GET * "},
  };
  for (const auto& [target, echoed] : forms) {
    const std::string answer = World().Raw(
        absl::StrCat("GET ", target, " HTTP/1.1\r\nHost: other\r\nConnection: close\r\n\r\n"));
    EXPECT_TRUE(absl::EndsWith(answer, absl::StrCat("\r\n\r\n", echoed))) << answer;
  }
}

TEST(HttpAsSpoken, RefusesWhatWouldBeReadInTwoWays) {
  const std::pair<const char*, const char*> headers[] = {
      {"Host: a\r\nHost: b", "400"},
      {"Content-Length: 1\r\nTransfer-Encoding: chunked", "400"},
      {"Content-Length: 1\r\nContent-Length: 2", "400"},
      {"Transfer-Encoding: gzip", "501"},
      {"Transfer-Encoding: gzip, chunked", "501"},
      {"Transfer-Encoding: chunked, identity", "501"},
  };
  for (const auto& [header, status] : headers) {
    const std::string answer =
        World().Raw(absl::StrCat("POST / HTTP/1.1\r\n", header, "\r\n\r\nGET /b HTTP/1.1\r\n\r\n"));
    EXPECT_TRUE(absl::StartsWith(answer, absl::StrCat("HTTP/1.1 ", status))) << header << answer;
    EXPECT_FALSE(absl::StrContains(answer, "GET /b")) << answer;
  }
}

TEST(HttpAsSpoken, ConnectionsOfHttp10StayIfAskedTo) {
  const std::string answer =
      World().Raw("GET /a HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\nGET /b HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(absl::StrContains(answer, "Connection: keep-alive\r\n")) << answer;
  EXPECT_TRUE(absl::StrContains(answer, "Connection: close\r\n")) << answer;
  EXPECT_TRUE(absl::EndsWith(answer, "GET /b ")) << answer;
}

HttpRequest Parsed(const std::string& bytes) {
  HttpReader reader(HttpReader::Side::kServer, {});
  reader.Feed(bytes);
  EXPECT_TRUE(reader.is_done()) << (reader.refusal() ? reader.refusal()->reason : "not complete");
  bool keep_alive = false;
  return reader.TakeRequest(&keep_alive);
}

TEST(HttpAsSpoken, TrailersAreNoHeaders) {
  const HttpRequest request = Parsed(
      "POST / HTTP/1.1\r\nTransfer-Encoding: Chunked\r\n\r\n3;a=b\r\nabc\r\n0\r\n"
      "Authorization: Bearer x\r\nX-Sum: 1\r\n\r\n");
  EXPECT_EQ(request.body, "abc");
  EXPECT_FALSE(request.headers.Find("Authorization").has_value());
  EXPECT_TRUE(request.headers.Find("Transfer-Encoding").has_value());
}

TEST(HttpAsSpoken, FoldedLinesAndEmptyOnesBeforeARequestAreRead) {
  const HttpRequest request = Parsed("\r\n\r\nGET / HTTP/1.1\r\nA: b\r\n  c\r\nHost:h\r\n\r\n");
  EXPECT_EQ(request.headers.Find("a"), "b c");
  EXPECT_EQ(request.headers.Find("host"), "h");
}

TEST(HttpAsSpoken, AnEmptyBodyMayArriveByteByByte) {
  HttpReader reader(HttpReader::Side::kServer, {});
  for (const char c :
       std::string("POST /x HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nA: b\r\n\r\n")) {
    EXPECT_FALSE(reader.is_done());
    reader.Feed({&c, 1});
  }
  ASSERT_TRUE(reader.is_done());
  bool keep_alive = false;
  EXPECT_EQ(reader.TakeRequest(&keep_alive).body, "");
}

TEST(HttpAsSpoken, InterimAnswersAreNotTheAnswer) {
  HttpReader reader(HttpReader::Side::kClient, {});
  reader.Feed("HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 100 Continue\r\n\r\n");
  EXPECT_FALSE(reader.is_done());
  EXPECT_TRUE(reader.has_begun());
  reader.Feed("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi");
  ASSERT_TRUE(reader.is_done());
  bool keep_alive = false;
  const HttpResponse response = reader.TakeResponse(&keep_alive);
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, "hi");
  EXPECT_FALSE(response.headers.Find("Link").has_value());
}

TEST(HttpAsSpoken, AStatusLineMayEndWithItsCode) {
  const std::string answer = "HTTP/1.1 100\r\n\r\nHTTP/1.1 201\r\nContent-Length: 2\r\n\r\nhi";
  for (const size_t piece : {size_t{1}, answer.size()}) {
    HttpReader reader(HttpReader::Side::kClient, {});
    for (size_t at = 0; at < answer.size(); at += piece) reader.Feed(answer.substr(at, piece));
    ASSERT_TRUE(reader.is_done());
    EXPECT_EQ(reader.status(), 201);
  }
}

TEST(HttpAsSpoken, ASloppyHeadStillHasItsAnswer) {
  const std::pair<std::string, bool> answers[] = {
      {"HTTP/1.1 200 OK\nX-A: a:b\nContent-Length: 2\n\nhi", true},
      {"HTTP/1.1 200 OK\r\nTransfer-Encoding: identity\r\nContent-Length:\r\n 2\r\nX-A: "
       "a:b\r\n\r\nhi",
       true},
      {"HTTP/1.1 200\r\nX-A : a:b\nContent-Length\t: 2\n\r\nhi", true},
      {"HTTP/1.1 200 OK\r\nContent-Length: 9\r\nX-A: a:b\r\nTransfer-Encoding: chunked\r\n\r\n"
       "2\r\nhi\r\n0\r\n\r\n",
       false}};
  for (const auto& [answer, keeps_connection] : answers) {
    for (const size_t piece : {size_t{1}, answer.size()}) {
      HttpReader reader(HttpReader::Side::kClient, {});
      for (size_t at = 0; at < answer.size(); at += piece) reader.Feed(answer.substr(at, piece));
      ASSERT_TRUE(reader.is_done()) << answer;
      bool keep_alive = false;
      const HttpResponse response = reader.TakeResponse(&keep_alive);
      EXPECT_EQ(response.body, "hi") << answer;
      EXPECT_EQ(response.headers.Find("X-A"), "a:b") << answer;
      EXPECT_EQ(keep_alive, keeps_connection) << answer;
    }
  }
}

TEST(HttpAsSpoken, WhatIsNoHeadIsRefusedWithoutWaitingForItsEnd) {
  for (const std::string& bytes :
       {std::string("SSH-2.0-x\r\n"), "HTTP/1.1 200 OK\r\nA: " + std::string(20'000, 'a')}) {
    HttpReader reader(HttpReader::Side::kClient, {});
    reader.Feed(bytes);
    EXPECT_TRUE(reader.refusal().has_value());
  }
}

TEST(HttpAsSpoken, ARequestsOwnHostReplacesTheDefault) {
  HttpRequest request{"GET", "/", {}, ""};
  request.headers.Add("host", "own");
  EXPECT_EQ(EncodeRequest(request, "default"),
            "GET / HTTP/1.1\r\nhost: own\r\nContent-Length: 0\r\n\r\n");
}

TEST(Http, AnswersPipelinedRequestsInOrder) {
  const std::string answer = World().Raw(
      "GET /1 HTTP/1.1\r\n\r\nGET /2 HTTP/1.1\r\n\r\nGET /3 HTTP/1.1\r\nConnection: close\r\n\r\n");
  const size_t one = answer.find("GET /1 ");
  const size_t two = answer.find("GET /2 ");
  EXPECT_LT(one, two);
  EXPECT_LT(two, answer.find("GET /3 "));
}

TEST(Http, RefusesBodiesWhenThereIsNoRoom) {
  HttpServerOptions options;
  options.request_bytes_max = 100;
  World world(options);
  world.Run([&](Fiber& fiber) {
    const auto slow = *world.network.Dial(fiber, "hub", kNoDeadline);
    EXPECT_TRUE(slow->Write(fiber, "POST / HTTP/1.1\r\nContent-Length: 100\r\n\r\n").ok());
    fiber.SleepFor(Seconds(1));
    HttpClient client(world.network, "hub");
    const auto answer = client.Send(fiber, Post("/", "x"), fiber.now() + Seconds(20));
    ASSERT_TRUE(answer.ok()) << answer.status();
    EXPECT_EQ(answer->status, 503);
  });
}

TEST(Http, DoesNotWaitForAnswersWithoutEndWhenItGoes) {
  World world;
  world.Run([&](Fiber& fiber) {
    const auto stream = *world.network.Dial(fiber, "hub", kNoDeadline);
    EXPECT_TRUE(stream->Write(fiber, "GET /endless HTTP/1.1\r\n\r\n").ok());
    fiber.SleepFor(Seconds(2));
    const MonoTime begun = fiber.now();
    world.server.Shutdown(fiber, begun + Seconds(10));
    EXPECT_EQ(fiber.now(), begun);
    EXPECT_EQ(world.echo.waiting, 0);
  });
}

TEST(Http, DrainsBeforeItGoes) {
  World world;
  HttpClient client(world.network, "hub");
  std::string body;
  world.fibers.Spawn("asking", [&](Fiber& fiber) {
    const auto answer = client.Send(fiber, Post("/slow", "x"), fiber.now() + Seconds(20));
    if (answer.ok()) body = answer->body;
  });
  world.Run([&](Fiber& fiber) {
    fiber.SleepFor(Seconds(1));
    world.server.Shutdown(fiber, fiber.now() + Seconds(10));
    EXPECT_EQ(world.server.connections(), 0u);
  });
  world.Run([&](Fiber& fiber) { fiber.SleepFor(Seconds(1)); });
  EXPECT_EQ(body, "POST /slow x");
}

TEST(HttpTypes, ParametersAreDecoded) {
  HttpRequest request;
  request.target = "/v1/pull?a=1&b=x%20y%2Bz+w&c&bad=%2";
  EXPECT_EQ(request.path(), "/v1/pull");
  EXPECT_EQ(**request.Parameter("a"), "1");
  EXPECT_EQ(**request.Parameter("b"), "x y+z w");
  EXPECT_EQ(**request.Parameter("c"), "");
  EXPECT_FALSE(request.Parameter("d")->has_value());
  EXPECT_FALSE(request.Parameter("bad").ok());
  EXPECT_EQ(PercentEncoded("x y+z/"), "x%20y%2Bz%2F");
}

}  // namespace
}  // namespace lockstep::edge
