// Clients that together ask for more than the server may hold.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/grpc/grpc_server.h"
#include "framework/edge/grpc/result_forecast.h"
#include "tests/framework/edge/memory_network.h"
#include "workloads/components/edge/http2_frames.h"

namespace lockstep::edge {
namespace {

constexpr char kOverloadedAddress[] = "server:1";
constexpr size_t kMebibyte = 1024 * 1024;

class GrpcOverload : public testing::Test {
 protected:
  GrpcOverload() {
    // As a linearizable read: all that came together go on together.
    registry_.AddUnary("/t.T/Read",
                       [this](Fiber& fiber, const GrpcRequest& request, std::string* out) {
                         fiber.SleepFor(Milliseconds(1));
                         if (!request.room.Reserve(fiber, kMebibyte)) return request.room.Busy();
                         ++made_;
                         out->assign(kMebibyte, 'x');
                         return GrpcStatus();
                       });
    registry_.AddUnary("/t.T/Hold", [](Fiber& fiber, const GrpcRequest& request, std::string*) {
      if (!request.room.Reserve(fiber, kMebibyte)) return request.room.Busy();
      fiber::WaitQueue().Wait(fiber);
      return GrpcStatus();
    });
    registry_.AddUnary("/t.T/Echo", [](Fiber&, const GrpcRequest& request, std::string* out) {
      *out = std::string(request.message);
      return GrpcStatus();
    });
  }

  void Start(const GrpcServerOptions& options = {}) {
    server_ = std::make_unique<GrpcServer>(scheduler_, trace_, registry_, options);
    listener_ = *network_.Listen(kOverloadedAddress);
    serving_ = std::make_unique<fiber::Scope>(scheduler_);
    serving_->Spawn("serve", [this](Fiber& fiber) { server_->Serve(fiber, *listener_); });
  }

  // A client that sends this and then nothing, and never reads.
  void AddSilentClient(const std::string& bytes) {
    users_.Spawn("silent", [this, bytes](Fiber& fiber) {
      const auto stream = *network_.Dial(fiber, kOverloadedAddress, kNoDeadline);
      static_cast<void>(stream->Write(fiber, bytes));
      fiber::WaitQueue().Wait(fiber);
    });
  }
  // With windows that leave all limits to the server.
  static std::string Reads(int count, const char* method = "/t.T/Read") {
    std::string bytes = wire::Hello(0x7fffffff);
    bytes += wire::Frame(wire::kWindowUpdate, 0, 0, wire::Be32(0x7fffffff - 65535));
    for (int i = 0; i < count; ++i) {
      bytes += wire::Request(static_cast<uint32_t>(2 * i + 1), method, "");
    }
    return bytes;
  }

  GrpcResult Call(const std::string& method, const std::string& request,
                  Duration timeout = Seconds(20)) {
    GrpcChannel channel(scheduler_, network_, kOverloadedAddress, {});
    GrpcResult result;
    bool is_done = false;
    fiber::Scope scope(scheduler_);
    scope.Spawn("call", [&](Fiber& fiber) {
      GrpcCallOptions options;
      options.deadline = fiber.now() + timeout;
      result = channel.Call(fiber, method, request, options);
      is_done = true;
    });
    EXPECT_TRUE(Run([&] { return is_done; }));
    return result;
  }

  // Runs until `done` and remembers the most that the server held on the way.
  bool Run(const std::function<bool()>& done, Duration limit = Seconds(60)) {
    return RunUntil(
        scheduler_,
        [&] {
          most_held_ = std::max(most_held_, server_->budget().responses.used_bytes() +
                                                server_->budget().overflow.used_bytes());
          return done();
        },
        limit);
  }

  fiber::Scheduler scheduler_;
  NoTrace trace_;
  MemoryNetwork network_;
  GrpcRegistry registry_;
  int made_ = 0;
  size_t most_held_ = 0;
  std::unique_ptr<GrpcServer> server_;
  std::unique_ptr<runtime::Listener> listener_;
  std::unique_ptr<fiber::Scope> serving_;
  fiber::Scope users_{scheduler_};
};

TEST_F(GrpcOverload, OneClientThatDoesNotReadHasItsOwnBoundEvenIfAllItsCallsHaveBegun) {
  Start();
  AddSilentClient(Reads(100));
  Run([] { return false; }, Seconds(1));
  EXPECT_LE(most_held_, limits::kClientQueueBytesMax + 1000);
  EXPECT_LE(made_, 9);
  EXPECT_EQ(server_->connections(), 1u);
}

TEST_F(GrpcOverload, AHugeAnswerIsInTheWayOfNothingElseOfItsConnection) {
  constexpr size_t kHuge = 60 * kMebibyte;
  registry_.AddUnary("/t.T/Huge", [](Fiber& fiber, const GrpcRequest& request, std::string* out) {
    if (!request.room.Reserve(fiber, kMebibyte)) return request.room.Busy();
    out->assign(kHuge, 'x');
    return GrpcStatus();
  });
  registry_.AddStreaming("/t.T/Chat",
                         [](Fiber& fiber, const GrpcRequest&, GrpcServerStream& stream) {
                           std::string message;
                           while (stream.Read(fiber, &message)) stream.Write(fiber, message);
                           return GrpcStatus();
                         });
  GrpcServerOptions options;
  options.budget.overflow_bytes_max = kHuge / 4;  // too little for a lease, so the queue counts
  Start(options);
  GrpcChannel channel(scheduler_, network_, kOverloadedAddress, {});
  const auto left = [&] {
    return server_->budget().responses.used_bytes() + server_->budget().overflow.used_bytes();
  };
  bool is_done = false;
  size_t left_after_echo = 0;
  size_t left_after_chat = 0;
  fiber::Scope calls(scheduler_);
  calls.Spawn("huge", [&](Fiber& fiber) {
    EXPECT_EQ(channel.Call(fiber, "/t.T/Huge", "").response.size(), kHuge);
    is_done = true;
  });
  calls.Spawn("others", [&](Fiber& fiber) {
    const auto chat = *channel.OpenStream(fiber, "/t.T/Chat");
    while (left() < kHuge / 2) fiber.Yield();
    const std::string request(kMebibyte, 'y');
    EXPECT_EQ(channel.Call(fiber, "/t.T/Echo", request).response, request);
    left_after_echo = left();
    std::string message;
    EXPECT_TRUE(chat->Write(fiber, "hello") && chat->Read(fiber, &message));
    left_after_chat = left();
  });
  EXPECT_TRUE(Run([&] { return is_done; }));
  EXPECT_GT(left_after_echo, kHuge / 2);
  EXPECT_GT(left_after_chat, left_after_echo - 4 * kMebibyte);
}

TEST_F(GrpcOverload, ManyThatDoNotReadHoldABoundedAmountAndMakeRoomForWhoDoes) {
  Start();
  for (int i = 0; i < 40; ++i) AddSilentClient(Reads(100));
  Run([] { return false; }, Milliseconds(100));
  const MonoTime before = scheduler_.now();
  EXPECT_EQ(Call("/t.T/Read", "").response.size(), kMebibyte);
  EXPECT_LE(scheduler_.now() - before, Seconds(4)) << "its turn is behind one call of each";
  EXPECT_LE(most_held_, limits::kResponseBytesHeldMax + 40 * 1000);
  EXPECT_LT(server_->connections(), 41u) << "somebody had to go";
  EXPECT_TRUE(Run([&] { return server_->connections() == 0; }, Seconds(60)));
  EXPECT_EQ(server_->budget().responses.used_bytes(), 0u);
}

TEST_F(GrpcOverload, ASmallResponseDoesNotWaitForLargerOnes) {
  registry_.AddUnary("/t.T/Small", [](Fiber& fiber, const GrpcRequest& request, std::string* out) {
    *out = std::to_string(request.room.ReserveAvailable(fiber));
    return GrpcStatus();
  });
  Start();
  EXPECT_EQ(Call("/t.T/Small", "").response, std::to_string(limits::kResponseRoomBytes));
  for (int i = 0; i < 6; ++i) AddSilentClient(Reads(8, "/t.T/Hold"));
  Run([] { return false; }, Milliseconds(10));
  EXPECT_EQ(Call("/t.T/Small", "", Milliseconds(1)).response, std::to_string(kSmallResponseBytes));
  EXPECT_EQ(server_->budget().small.used_bytes(), 0u);
}

TEST_F(GrpcOverload, AResponseInPartsArrivesWholeOrFails) {
  registry_.AddUnary("/t.T/Parts", [this](Fiber& fiber, const GrpcRequest& request, std::string*) {
    if (!request.room.Reserve(fiber, 2 * kMebibyte)) return request.room.Busy();
    for (size_t left = 8; left-- > 0; ++made_) {
      if (!request.room.SendPart(fiber, std::string(kMebibyte, 'x'), left * kMebibyte) ||
          request.message == "fail")
        return GrpcStatus(GrpcCode::kUnavailable, "given up");
    }
    return GrpcStatus();
  });
  Start();
  AddSilentClient(wire::Hello(/*window=*/1) + wire::Request(1, "/t.T/Parts", ""));
  EXPECT_TRUE(
      Run([&] { return made_ > 0 && server_->budget().large.used_bytes() < 2 * kMebibyte; }));
  EXPECT_EQ(made_, 1) << "the handler of a stalled client makes no more, and ends";
  EXPECT_EQ(Call("/t.T/Parts", "").response, std::string(8 * kMebibyte, 'x'));
  EXPECT_EQ(Call("/t.T/Parts", "fail").message, "given up");
}

TEST_F(GrpcOverload, RoomThatDoesNotComeInTimeIsRefused) {
  GrpcServerOptions options;
  options.limits.busy_text = "etcdserver: too many requests";
  Start(options);
  for (int i = 0; i < 4; ++i) AddSilentClient(Reads(8, "/t.T/Hold"));
  Run([] { return false; }, Milliseconds(10));
  EXPECT_EQ(Call("/t.T/Echo", "small").response, "small") << "nothing is reserved for this one";
  const MonoTime before = scheduler_.now();
  const GrpcResult refused = Call("/t.T/Read", "");
  EXPECT_EQ(refused.code, GrpcCode::kResourceExhausted);
  EXPECT_EQ(refused.message, "etcdserver: too many requests");
  EXPECT_EQ(scheduler_.now() - before, options.room_timeout + Milliseconds(1));
  EXPECT_EQ(server_->connections(), 5u) << "nobody stalls: their answers are not made yet";
}

TEST_F(GrpcOverload, ARequestWaitsUntilThoseWhoLeftTheirsHalfSentAreCutOff) {
  GrpcServerOptions options;
  options.budget.request_bytes_max = 4 * kMebibyte;
  Start(options);
  for (int i = 0; i < 8; ++i) {
    std::string bytes = wire::Hello() + wire::Headers(1, wire::RequestHeaders("/t.T/Echo"));
    bytes += wire::Frame(wire::kData, 0, 1,
                         wire::Message(std::string(kMebibyte, 'x')).substr(0, 10'000));
    for (int n = 0; n < 60; ++n) bytes += wire::Frame(wire::kData, 0, 1, std::string(10'000, 'x'));
    AddSilentClient(bytes);
  }
  Run([] { return false; }, Milliseconds(10));
  EXPECT_LE(server_->budget().requests.used_bytes(), options.budget.request_bytes_max + 8 * 16'384);
  EXPECT_FALSE(Call("/t.T/Echo", std::string(kMebibyte, 'y'), Seconds(1)).ok());
  EXPECT_TRUE(Call("/t.T/Echo", std::string(kMebibyte, 'y')).ok());
}

TEST_F(GrpcOverload, LargeRequestsWaitForMemoryOnAnyNumberOfConnections) {
  GrpcServerOptions options;
  options.budget.request_bytes_max = 4 * kMebibyte;
  options.limits.stream_window_bytes = 64 * 1024;
  registry_.AddUnary("/t.T/Commit", [this](Fiber& fiber, const GrpcRequest&, std::string*) {
    EXPECT_LE(server_->budget().requests.used_bytes(), 4 * kMebibyte);
    fiber.SleepFor(Milliseconds(2500));
    return GrpcStatus();
  });
  Start(options);
  for (const size_t connections : {1U, 5U, 40U}) {
    std::map<size_t, GrpcChannel> channels;
    fiber::Scope burst(scheduler_);
    for (size_t i = 0; i < 40; ++i) {
      channels.try_emplace(i % connections, scheduler_, network_, kOverloadedAddress,
                           GrpcChannelOptions());
      burst.Spawn("burst", [&, i](Fiber& fiber) {
        const std::string request(i % 4 == 0 ? 60'000 : 400'000, 'x');
        const GrpcResult result = channels.at(i % connections).Call(fiber, "/t.T/Commit", request);
        EXPECT_TRUE(result.ok()) << connections << ": " << result.message;
      });
    }
    EXPECT_TRUE(Run([&] { return burst.size() == 0; }));
    EXPECT_EQ(server_->budget().deferred.used_bytes(), 0U);
  }
}

TEST_F(GrpcOverload, RequestsThatFindNoMemoryDoNotPaceThoseThatFit) {
  GrpcServerOptions options;
  options.budget.request_bytes_max = 8 * kMebibyte;
  options.limits.stream_window_bytes = 64 * 1024;
  registry_.AddUnary("/t.T/Commit", [](Fiber& fiber, const GrpcRequest& request, std::string*) {
    fiber.SleepFor(request.message.size() > kMebibyte ? Seconds(100) : Milliseconds(1));
    return GrpcStatus();
  });
  Start(options);
  std::map<int, GrpcChannel> channels;
  const auto commit = [&](Fiber& fiber, int connection, size_t bytes) {
    channels.try_emplace(connection, scheduler_, network_, kOverloadedAddress,
                         GrpcChannelOptions());
    return channels.at(connection).Call(fiber, "/t.T/Commit", std::string(bytes, 'x')).ok();
  };
  fiber::Scope stuck(scheduler_);
  // First one connection that holds all it may, then also many that hold nothing.
  for (const int connections : {1, 10}) {
    for (int i = 0; i < 10; ++i)
      stuck.Spawn("stuck",
                  [&, at = i % connections](Fiber& fiber) { commit(fiber, at, 1'500'000); });
    Run([] { return false; }, Milliseconds(100));
    ASSERT_GT(server_->budget().deferred.used_bytes(), 0U);
    const MonoTime start = scheduler_.now();
    fiber::Scope other(scheduler_);
    other.Spawn("other", [&](Fiber& fiber) {
      for (int i = 0; i < 200; ++i) EXPECT_TRUE(commit(fiber, -1, 100'000));
    });
    EXPECT_TRUE(Run([&] { return other.size() == 0; }));
    EXPECT_LE(scheduler_.now() - start, Milliseconds(connections == 1 ? 200 : 270));
  }
}

TEST_F(GrpcOverload, RequestsThatWaitAreBoundedInMemoryAndTime) {
  GrpcServerOptions options;
  options.budget.request_bytes_max = kMebibyte;
  Start(options);
  GrpcChannel channel(scheduler_, network_, kOverloadedAddress, {});
  fiber::Scope burst(scheduler_);
  for (int i = 0; i < 10; ++i) {
    burst.Spawn("burst", [&](Fiber& fiber) {
      EXPECT_EQ(channel.Call(fiber, "/t.T/Hold", std::string(500'000, 'x')).message,
                "too many requests");
    });
  }
  Run([] { return false; }, Seconds(10));
  EXPECT_EQ(burst.size(), 4U) << "one runs, and the windows of three fit";
  Run([] { return false; }, options.stall_timeout);
  EXPECT_EQ(burst.size(), 1U);
}

TEST_F(GrpcOverload, CommandsReserveAsMuchAsRecentResults) {
  ResultForecast forecast(16 * kMebibyte);
  size_t running = 0;
  size_t running_max = 0;
  size_t result_bytes = 1;
  registry_.AddUnary("/t.T/Command", [&](Fiber& fiber, const GrpcRequest& request, std::string*) {
    const auto result =
        forecast.Admit(fiber, request.room, "", Seconds(7), [&]() -> ResultForecast::Result {
          running_max = std::max(running_max, ++running);
          fiber.SleepFor(Milliseconds(40));
          --running;
          return std::string(result_bytes, 'x');
        });
    return GrpcStatus::Of(result.status());
  });
  Start();
  GrpcChannel channel(scheduler_, network_, kOverloadedAddress, {});
  const auto most_in_flight = [&](int calls) {
    running_max = 0;
    fiber::Scope burst(scheduler_);
    for (int i = 0; i < calls; ++i)
      burst.Spawn("burst",
                  [&](Fiber& fiber) { EXPECT_TRUE(channel.Call(fiber, "/t.T/Command", "").ok()); });
    EXPECT_TRUE(Run([&] { return burst.size() == 0; }));
    return running_max;
  };
  EXPECT_GT(most_in_flight(600), 200U);
  EXPECT_EQ(most_in_flight(200), 200U);
  EXPECT_EQ(most_in_flight(1000), 256U) << "one for each 64 KiB of the budget";
  users_.Spawn("pause", [](Fiber& fiber) { fiber.SleepFor(Seconds(2)); });
  Run([this] { return users_.size() == 0; });
  result_bytes = 2 * kMebibyte;
  EXPECT_LE(most_in_flight(200), 40U) << "an unused window has shrunk";
  EXPECT_EQ(most_in_flight(20), 4U);
  result_bytes = 1;
  EXPECT_GT(most_in_flight(600), 200U) << "those that wait follow the forecast";
}

TEST_F(GrpcOverload, AFloodLeavesRoomForAnotherClientsLargeRequest) {
  GrpcServerOptions options;
  options.budget.request_bytes_max = 16 * kMebibyte;
  Start(options);
  registry_.AddUnary("/t.T/Hang", [](Fiber& fiber, const GrpcRequest&, std::string*) {
    fiber::WaitQueue().Wait(fiber);
    return GrpcStatus();
  });
  GrpcChannel channel(scheduler_, network_, kOverloadedAddress, {});
  fiber::Scope flood(scheduler_);
  int refused = 0;
  for (int i = 0; i < 800; ++i) {
    flood.Spawn("flood", [&, i](Fiber& fiber) {
      fiber.SleepFor(Microseconds(i));
      const std::string request(i < 12 ? kMebibyte : 8000, 'x');
      refused += channel.Call(fiber, "/t.T/Hang", request, {}).ok() ? 0 : 1;
    });
  }
  Run([] { return false; }, Seconds(4));
  EXPECT_GT(refused, 0);
  EXPECT_GT(server_->budget().requests.used_bytes(), 12 * kMebibyte);
  EXPECT_TRUE(Call("/t.T/Echo", std::string(kMebibyte, 'y')).ok());
}

TEST_F(GrpcOverload, AFloodOfCallsThatEndWaitsInTheClient) {
  GrpcServerOptions options;
  options.budget.request_bytes_max = 4 * kMebibyte;
  registry_.AddUnary("/t.T/Commit", [this](Fiber& fiber, const GrpcRequest&, std::string*) {
    EXPECT_LE(server_->budget().requests.used_bytes(), 3 * kMebibyte);
    fiber.SleepFor(Seconds(2));
    return GrpcStatus();
  });
  Start(options);
  GrpcChannel channel(scheduler_, network_, kOverloadedAddress, {});
  fiber::Scope flood(scheduler_);
  int served = 0;
  for (int i = 0; i < 1000; ++i) {
    flood.Spawn("flood", [&](Fiber& fiber) {
      served += channel.Call(fiber, "/t.T/Commit", std::string(4000, 'x')).ok() ? 1 : 0;
    });
  }
  EXPECT_TRUE(Run([&] { return flood.size() == 0; }));
  EXPECT_EQ(served, 1000);
}

TEST_F(GrpcOverload, RunningCallsAreBoundedToo) {
  GrpcServerOptions options;
  options.budget.request_bytes_max = 64 * 1024;
  Start(options);
  registry_.AddUnary("/t.T/Hang", [](Fiber& fiber, const GrpcRequest&, std::string*) {
    fiber::WaitQueue().Wait(fiber);
    return GrpcStatus();
  });
  AddSilentClient(Reads(30, "/t.T/Hang"));
  Run([] { return false; }, Milliseconds(10));
  EXPECT_EQ(Call("/t.T/Echo", "x").message, "too many requests");
}

TEST_F(GrpcOverload, AFloodOfRequestsEndsNoStreamOfItsConnection) {
  registry_.AddStreaming("/t.T/Chat",
                         [](Fiber& fiber, const GrpcRequest&, GrpcServerStream& stream) {
                           for (std::string message; stream.Read(fiber, &message);)
                             stream.Write(fiber, message);
                           return GrpcStatus();
                         });
  GrpcServerOptions options;
  options.budget.request_bytes_max = size_t{64} * 1024;
  Start(options);
  GrpcChannel channel(scheduler_, network_, kOverloadedAddress, {});
  std::string echoed;
  fiber::Scope calls(scheduler_);
  for (int i = 0; i < 7; ++i)
    calls.Spawn("flood",
                [&](Fiber& fiber) { channel.Call(fiber, "/t.T/Hold", std::string(1100, 'x')); });
  calls.Spawn("chat", [&](Fiber& fiber) {
    const auto chat = *channel.OpenStream(fiber, "/t.T/Chat");
    fiber.SleepFor(Seconds(1));
    EXPECT_LT(server_->budget().requests.free_bytes(), 1000u);
    EXPECT_TRUE(chat->Write(fiber, std::string(1000, 'y')) && chat->Read(fiber, &echoed));
  });
  EXPECT_TRUE(Run([&] { return !echoed.empty(); }));
}

TEST_F(GrpcOverload, AFloodOfOneMethodLeavesRoomForAnotherOnItsConnection) {
  GrpcServerOptions options;
  options.budget.request_bytes_max = kMebibyte;
  options.budget.message_bytes_max = 1000;
  Start(options);
  GrpcChannel channel(scheduler_, network_, kOverloadedAddress, {});
  fiber::Scope calls(scheduler_);
  for (int i = 0; i < 200; ++i)
    calls.Spawn("flood", [&](Fiber& fiber) { channel.Call(fiber, "/t.T/Hold", ""); });
  Run([] { return false; }, Seconds(4));
  EXPECT_LT(calls.size(), 200u);
  bool is_served = false;
  calls.Spawn("other",
              [&](Fiber& fiber) { is_served = channel.Call(fiber, "/t.T/Echo", "x").ok(); });
  EXPECT_TRUE(Run([&] { return is_served; }, Seconds(1)));
}

TEST_F(GrpcOverload, UnreadStreamsAreResetAlthoughTheirConnectionIsBusy) {
  registry_.AddStreaming("/t.T/Feed",
                         [](Fiber& fiber, const GrpcRequest&, GrpcServerStream& stream) {
                           for (int i = 0; i < 100; ++i)
                             stream.Write(fiber, std::string(kMebibyte, 'x'));
                           return GrpcStatus();
                         });
  Start();
  users_.Spawn("client", [&](Fiber& fiber) {
    const auto stream = *network_.Dial(fiber, kOverloadedAddress, kNoDeadline);
    std::string bytes = wire::Hello(/*window=*/10);
    uint32_t id = 1;
    for (; id < 20; id += 2) bytes += wire::Request(id, "/t.T/Feed", "");
    for (; stream->Write(fiber, bytes).ok(); id += 2) {
      fiber.SleepFor(Seconds(2));
      bytes = wire::Request(id, "/t.T/Echo", "");
    }
  });
  Run([] { return false; }, Seconds(20));
  EXPECT_GT(server_->budget().streamed.used_bytes(), 8 * kMebibyte);
  EXPECT_TRUE(Run([&] { return server_->budget().streamed.used_bytes() == 0; }, Seconds(20)));
  EXPECT_EQ(server_->connections(), 1u);
}

TEST_F(GrpcOverload, AStreamThatWasReadIsNotResetWhenItsQueueIsAsLongAsBefore) {
  registry_.AddStreaming("/t.T/Feed",
                         [](Fiber& fiber, const GrpcRequest&, GrpcServerStream& stream) {
                           for (int i = 0; i < 2; ++i) {
                             stream.Write(fiber, std::string(kMebibyte, 'x'));
                             fiber.SleepFor(Seconds(40));
                           }
                           return GrpcStatus();
                         });
  Start();
  users_.Spawn("client", [&](Fiber& fiber) {
    const auto stream = *network_.Dial(fiber, kOverloadedAddress, kNoDeadline);
    constexpr uint32_t kMessageBytes = kMebibyte + 5;
    std::string requests = wire::Hello(/*window=*/1);
    std::string windows = wire::Frame(wire::kWindowUpdate, 0, 0, wire::Be32(100 * kMebibyte));
    for (uint32_t id = 1; id < 20; id += 2) {
      requests += wire::Request(id, "/t.T/Feed", "");
      windows += wire::Frame(wire::kWindowUpdate, 0, id, wire::Be32(kMessageBytes));
    }
    ASSERT_TRUE(stream->Write(fiber, requests).ok());
    fiber.SleepFor(Seconds(2));
    ASSERT_TRUE(stream->Write(fiber, windows).ok());
    std::vector<char> buffer(kMebibyte);
    while (stream->Read(fiber, absl::MakeSpan(buffer)).value_or(0) > 0) {
    }
  });
  std::vector<size_t> queued;
  users_.Spawn("samples", [&](Fiber& fiber) {
    for (const int seconds : {1, 30, 15}) {
      fiber.SleepFor(Seconds(seconds));
      queued.push_back(server_->budget().streamed.used_bytes());
    }
  });
  ASSERT_TRUE(Run([&] { return queued.size() == 3; }));
  EXPECT_GT(queued[0], 8 * kMebibyte);
  EXPECT_EQ(queued[1], 0u);
  EXPECT_EQ(queued[2], queued[0]);
}

TEST_F(GrpcOverload, PingsAreNoExcuseForNotReading) {
  Start();
  users_.Spawn("pings", [&](Fiber& fiber) {
    const auto stream = *network_.Dial(fiber, kOverloadedAddress, kNoDeadline);
    // The stream windows are tiny, so that the acknowledgements of its pings get through.
    std::string bytes = wire::Hello(/*window=*/1);
    for (uint32_t i = 0; i < 20; ++i) bytes += wire::Request(2 * i + 1, "/t.T/Read", "");
    while (stream->Write(fiber, bytes).ok()) {
      fiber.SleepFor(Seconds(5));
      bytes = wire::Frame(wire::kPing, 0, 0, "12345678");
    }
  });
  Run([] { return false; }, Seconds(1));
  ASSERT_EQ(server_->connections(), 1u);
  EXPECT_TRUE(Run([&] { return server_->connections() == 0; }, Seconds(40)));
}

TEST_F(GrpcOverload, SlowReaderIsLeftAloneWhileNobodyNeedsItsRoom) {
  Start();
  size_t read = 0;
  users_.Spawn("slow", [&](Fiber& fiber) {
    const auto stream = *network_.Dial(fiber, kOverloadedAddress, kNoDeadline);
    static_cast<void>(stream->Write(fiber, Reads(100)));
    std::vector<char> buffer(64 * 1024);
    for (;;) {
      const auto count = stream->Read(fiber, absl::MakeSpan(buffer));
      if (!count.ok() || *count == 0) return;
      read += *count;
      fiber.SleepFor(Milliseconds(100));
    }
  });
  // What finds no room within its time is refused, and that is all.
  Run([] { return false; }, Seconds(50));
  EXPECT_GT(read, 10 * kMebibyte);
  EXPECT_EQ(server_->connections(), 1u);
}

}  // namespace
}  // namespace lockstep::edge
