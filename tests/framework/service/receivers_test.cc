// The outbox against receivers that hang, throttle or answer at length.
#include <map>
#include <vector>

#include "lockstep/effects.h"
#include "sim/scenario/http_mock.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

// A URL without its scheme, and a number of messages. One that ends with '/' gets the message's
// number.
constexpr Command<std::tuple<std::string, int>, Empty> kAnnounce{"announce"};
constexpr Outbox<std::string> kHooks{"hooks"};
constexpr Outbox<std::string> kOwnProtocol{"own-protocol"};

struct Announcer : Adder {
  Announcer() {
    Handle(kAnnounce, [](Transaction& tx, const auto& request) {
      const auto& [url, count] = request;
      for (int i = 0; i < count; ++i)
        (url.empty() ? kOwnProtocol : kHooks)
            .Send(tx, url.ends_with('/') ? absl::StrCat(url, i) : url);
      return Empty();
    });
    Handle(kHooks, [](Delivery& delivery, const std::string& url) {
      return delivery.Post("http://" + url, absl::StrCat(delivery.failures));
    });
    Handle(kOwnProtocol, [](Delivery& delivery, const std::string&) {
      delivery.fiber.SleepFor(Seconds(100));
      return absl::OkStatus();
    });
  }
};

class Webhooks : public TestCluster {
 protected:
  Webhooks() { served = &announcer_; }

  void PlayWithReceivers(const std::function<void()>& script) {
    Play([&] {
      fiber::Scope servers(environment->scheduler);
      for (const char* address : {"n3:80", "n3:81"}) {
        servers.Spawn("hook", [this, address](Fiber& fiber) {
          sim::HttpMockProgram(address, std::bind_front(&Webhooks::Answer, this))(fiber,
                                                                                  *environment);
        });
      }
      Leader();
      self->SleepFor(Seconds(5));
      script();
    });
  }
  void Announce(const std::string& url, int count, int then_seconds = 0) {
    ASSERT_TRUE(Call(kAnnounce({url, count})).ok());
    self->SleepFor(Seconds(then_seconds));
  }

  bool is_troubled = true;
  std::map<std::string, int> posts;  // by the first segment of the path
  int repeats = 0;

 private:
  edge::HttpResponse Answer(Fiber& fiber, const edge::HttpRequest& request) {
    const std::string kind = request.target.substr(1, request.target.find('/', 1) - 1);
    ++posts[kind];
    if (request.body != "0") ++repeats;
    edge::HttpResponse response;
    while (kind == "silent" && is_troubled) fiber.SleepFor(Seconds(1));
    if (kind == "slow") fiber.SleepFor(Seconds(12));
    if (kind == "large") response.body.resize(size_t{20} << 20);
    if (kind == "busy" && is_troubled) {
      response.status = 429;
      response.headers.Add("Retry-After", "90");
    }
    return response;
  }

  Announcer announcer_;
};

TEST_F(Webhooks, AHangingHandlerDelaysNoOtherOutbox) {
  PlayWithReceivers([&] {
    Announce("", 2000);
    Announce("n3/good", 1, 1);
    EXPECT_EQ(posts["good"], 1);
  });
}

TEST_F(Webhooks, ASilentUrlOrHostDelaysNoOtherAndLosesNothing) {
  PlayWithReceivers([&] {
    Announce("n3/silent", 500);
    Announce("n3:81/silent/", 500);
    Announce("n3/good", 1, 4);
    EXPECT_EQ(posts["good"], 1);
    EXPECT_EQ(posts["silent"], 16 + 64);
    is_troubled = false;
    self->SleepFor(Seconds(30));
    EXPECT_EQ(posts["silent"], 1000);
    EXPECT_EQ(repeats, 0);
  });
}

TEST_F(Webhooks, ASlowOrLargeSuccessCounts) {
  PlayWithReceivers([&] {
    Announce("n3/large", 1);
    Announce("n3/slow", 1, 60);
    EXPECT_EQ(posts, (std::map<std::string, int>{{"large", 1}, {"slow", 1}}));
  });
}

TEST_F(Webhooks, RetryAfterPausesItsUrlOnly) {
  PlayWithReceivers([&] {
    Announce("n3/busy", 1, 1);
    Announce("n3/busy", 99);
    Announce("n3/good", 1, 85);
    EXPECT_EQ(posts, (std::map<std::string, int>{{"busy", 1}, {"good", 1}}));
    is_troubled = false;
    self->SleepFor(Seconds(10));
    EXPECT_EQ(posts["busy"], 101);
    EXPECT_EQ(repeats, 1);
  });
}

TEST_F(Webhooks, RetryAfterOutlivesTheLeader) {
  PlayWithReceivers([&] {
    ASSERT_EQ(Grpc(Leader(), "/lockstep.Group/Agree", "8").message, "");
    Announce("n3/busy", 1, 1);
    hosts[Leader()].PowerLoss();
    self->SleepFor(Seconds(80));
    EXPECT_EQ(posts["busy"], 1);
    self->SleepFor(Seconds(30));
    EXPECT_EQ(posts["busy"], 2);
  });
}

}  // namespace
}  // namespace lockstep::service
