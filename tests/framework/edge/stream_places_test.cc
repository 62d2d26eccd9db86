#include "framework/edge/grpc/stream_places.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/grpc/grpc_server.h"
#include "tests/framework/edge/memory_network.h"

namespace lockstep::edge {
namespace {

constexpr char kPlacesAddress[] = "server:1";

// A server with room for few streams, and clients that open some.
class StreamPlacesTest : public testing::Test {
 protected:
  // Does nothing until its call ends.
  class Quiet final : public GrpcStreamKeeper {
   public:
    void OnReadable(GrpcOpenStream& stream) override {
      std::string message;
      if (stream.Read(&message) == GrpcOpenStream::Taken::kEnd) stream.Finish(GrpcStatus());
    }
    void OnRoom() override {}
    void OnDrain() override {}
  };

  StreamPlacesTest() {
    registry_.AddStreaming("/t.T/Open",
                           [](Fiber& fiber, const GrpcRequest&, GrpcServerStream& stream) {
                             fiber.SleepFor(Milliseconds(10));
                             stream.KeepOpen(std::make_unique<Quiet>());
                             return GrpcStatus();
                           });
    registry_.AddStreaming("/t.T/Hold",
                           [](Fiber& fiber, const GrpcRequest&, GrpcServerStream& stream) {
                             std::string message;
                             while (stream.Read(fiber, &message)) stream.Write(fiber, message);
                             return GrpcStatus();
                           });
    GrpcServerOptions options;
    options.budget.streams = {.calls_max = 100, .fibers_max = 4, .patience = Seconds(1)};
    options.limits.busy_text = "etcdserver: too many requests";
    server_ = std::make_unique<GrpcServer>(scheduler_, trace_, registry_, options);
    listener_ = *network_.Listen(kPlacesAddress);
    serving_ = std::make_unique<fiber::Scope>(scheduler_);
    serving_->Spawn("serve", [this](Fiber& fiber) { server_->Serve(fiber, *listener_); });
  }

  // One after the other, without waiting for the server.
  void Open(const std::string& method, int count) {
    bool is_done = false;
    users_.Spawn("open", [&](Fiber& fiber) {
      for (int i = 0; i < count; ++i) streams_.push_back(*channel_.OpenStream(fiber, method));
      is_done = true;
    });
    EXPECT_TRUE(RunUntil(
        scheduler_, [&] { return is_done; }, Seconds(1)));
  }
  void Pass(Duration time) {
    const MonoTime end = scheduler_.now() + time;
    RunUntil(
        scheduler_, [] { return false; }, time);
    scheduler_.AdvanceTo(end);
    scheduler_.RunReady();
  }
  StreamPlaces& places() { return server_->budget().streams; }
  size_t refused() const {
    size_t count = 0;
    for (const auto& stream : streams_) {
      if (!stream->is_done()) continue;
      EXPECT_EQ(stream->status(),
                GrpcStatus(GrpcCode::kResourceExhausted, "etcdserver: too many requests"));
      ++count;
    }
    return count;
  }

  fiber::Scheduler scheduler_;
  NoTrace trace_;
  MemoryNetwork network_;
  GrpcRegistry registry_;
  std::unique_ptr<GrpcServer> server_;
  std::unique_ptr<runtime::Listener> listener_;
  std::unique_ptr<fiber::Scope> serving_;
  GrpcChannel channel_{scheduler_, network_, kPlacesAddress, {}};
  std::vector<std::unique_ptr<GrpcClientStream>> streams_;
  fiber::Scope users_{scheduler_};
};

TEST_F(StreamPlacesTest, StreamsThatNeedAFiberForAMomentTakeTurns) {
  Open("/t.T/Open", 100);
  Pass(Milliseconds(15));
  EXPECT_EQ(places().fibers(), 4u);
  Pass(Milliseconds(300));
  EXPECT_EQ(places().fibers(), 0u);
  EXPECT_EQ(places().calls(), 100u);
  EXPECT_EQ(refused(), 0u);
}

TEST_F(StreamPlacesTest, MoreThanThereMayBeAreRefusedAtOnce) {
  Open("/t.T/Open", 103);
  Pass(Milliseconds(15));
  EXPECT_EQ(refused(), 3u);
  streams_.clear();
  Pass(Milliseconds(300));
  EXPECT_EQ(places().calls(), 0u);
  Open("/t.T/Open", 1);
  Pass(Milliseconds(300));
  EXPECT_EQ(refused(), 0u);
}

TEST_F(StreamPlacesTest, WhoWaitsForAFiberThatOthersKeepIsRefused) {
  Open("/t.T/Hold", 6);
  Pass(Milliseconds(900));
  EXPECT_EQ(refused(), 0u);
  EXPECT_EQ(places().fibers(), 4u);
  Pass(Milliseconds(200));
  EXPECT_EQ(refused(), 2u);
  EXPECT_EQ(places().calls(), 4u);
}

TEST_F(StreamPlacesTest, WhoWaitsIsNextWhenAnotherHangsUp) {
  Open("/t.T/Hold", 5);
  Pass(Milliseconds(100));
  streams_.erase(streams_.begin());
  Pass(Milliseconds(100));
  EXPECT_EQ(places().calls(), 4u);
  std::string echo;
  users_.Spawn("last", [&](Fiber& fiber) {
    streams_.back()->Write(fiber, "hello");
    streams_.back()->Read(fiber, &echo);
  });
  Pass(Milliseconds(100));
  EXPECT_EQ(echo, "hello");
  EXPECT_EQ(refused(), 0u);
}

}  // namespace
}  // namespace lockstep::edge
