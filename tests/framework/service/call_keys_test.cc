// The idempotency keys and the connections of a handler's outside calls.
#include "framework/service/call_keys.h"

#include <map>
#include <set>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/service/post_gate.h"
#include "lockstep/effects.h"
#include "sim/scenario/http_mock.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

class KeysOfAttempts : public testing::Test {
 protected:
  std::string Post(const std::string& url, const std::string& body, bool fails = false) {
    const auto call = keys_->Begin("POST", edge::ParseHttpUrl("http://" + url).value(), body);
    if (!call.ok()) return "refused";
    fails ? keys_->NoteFailure(*call, /*has_timed_out=*/body.starts_with("slow"))
          : keys_->NoteSuccess(*call);
    return keys_->KeyOf(*call);
  }
  void Retry() { keys_ = std::make_unique<CallKeys>("k", keys_->Records()); }
  void RetryWithoutRecords() { keys_ = std::make_unique<CallKeys>("k", std::vector<CallRecord>()); }

  std::unique_ptr<CallKeys> keys_ = std::make_unique<CallKeys>("k", std::vector<CallRecord>());
};

// Receivers remember these keys across our releases.
TEST_F(KeysOfAttempts, HaveAFixedForm) {
  EXPECT_EQ(Post("a/capture", ""), "k-c86cadc9-1");
  EXPECT_EQ(Post("a/capture", ""), "k-c86cadc9-2");
}

TEST_F(KeysOfAttempts, SurviveOtherBodiesQueriesAndHostsEvenWithoutRecords) {
  const std::vector first{Post("a/x?t=1", "1"), Post("a/x?t=1", "2"), Post("a/y", "3")};
  Retry();
  EXPECT_EQ((std::vector{Post("b/x?t=2", "4"), Post("b/x?t=2", "5"), Post("b/y", "6")}), first);
  RetryWithoutRecords();
  EXPECT_EQ((std::vector{Post("c/x?t=3", "7"), Post("c/x?t=3", "8"), Post("c/y", "9")}), first);
}

TEST_F(KeysOfAttempts, SurviveANewLeaderThatHasToLogInFirst) {
  const std::string charge = Post("a/charge", "1");
  RetryWithoutRecords();
  EXPECT_NE(Post("a/token", ""), charge);
  EXPECT_EQ(Post("a/charge", "1"), charge);
}

TEST_F(KeysOfAttempts, SurviveCallsThatAreSkippedAddedOrReordered) {
  const std::vector first{Post("a/x", "1"), Post("a/x", "2"), Post("a/y", "3")};
  std::set<std::string> all(first.begin(), first.end());
  Retry();
  EXPECT_TRUE(all.insert(Post("a/status", "")).second);
  EXPECT_EQ(Post("a/y", "other"), first[2]);
  EXPECT_EQ(Post("a/x", "2"), first[1]);
  EXPECT_EQ(Post("a/x", "1"), first[0]);
  EXPECT_TRUE(all.insert(Post("a/x", "new")).second);
}

TEST_F(KeysOfAttempts, OnlyTheSameRequestRepeatsAFailedCall) {
  const std::string failed = Post("a/x", "1", /*fails=*/true);
  const std::set others{Post("a/x", "2"), Post("b/x", "1"), failed};
  EXPECT_EQ(others.size(), 3u);
  EXPECT_EQ(Post("a/x", "1"), failed);
  EXPECT_FALSE(others.contains(Post("a/x", "1")));
}

TEST_F(KeysOfAttempts, ACallInFrontOfAnAcceptedOneGetsItsOwnKeyInTheNextAttempt) {
  const std::string charge = Post("a/api", "charge");
  Retry();
  Post("a/api", "fee");
  EXPECT_EQ(Post("a/api", "charge"), "refused");
  EXPECT_FALSE(keys_->doubt().ok());
  Retry();
  EXPECT_EQ(Post("a/api", "fee"), charge.substr(0, charge.size() - 1) + "2");
  EXPECT_EQ(Post("a/api", "charge"), charge);
  EXPECT_TRUE(keys_->doubt().ok());
}

TEST_F(KeysOfAttempts, AKeyThatEitherOfTwoCallsMayHaveUsedIsNeverSentAgain) {
  const std::string charge = Post("a/api", "charge", /*fails=*/true);
  Retry();
  Post("a/api", "log in");
  EXPECT_EQ(Post("a/api", "charge"), "refused");
  Retry();
  EXPECT_EQ(Post("a/api", "charge"), "refused");
  EXPECT_TRUE(absl::StrContains(keys_->doubt().message(), charge));
}

TEST_F(KeysOfAttempts, AnotherHostDoesNotDropACall) {
  Post("a/hook", "news");
  Retry();
  Post("b/hook", "news");
  Post("a/hook", "news");
  Retry();
  EXPECT_EQ(Post("b/hook", "news"), "refused");
}

TEST_F(KeysOfAttempts, FieldsTellChangedRequestsApart) {
  Post("a/api", R"({"user": "ann", "at": 1})");
  const std::string charge = Post("a/api", R"({"amount": 5, "at": 1})");
  Retry();
  EXPECT_EQ(Post("a/api", R"({"at": 2, "amount": 5})"), charge);
  Retry();
  Post("a/api", R"({"refund": 5, "at": 3})");
  EXPECT_FALSE(keys_->doubt().ok());
}

TEST_F(KeysOfAttempts, ACallInFrontOfAChangedOneIsNoticedByItsFields) {
  Post("a/api?amount=5&at=1", "");
  Retry();
  Post("a/api?fee=1&at=2", "");
  EXPECT_EQ(Post("a/api?amount=5&at=2", ""), "refused");
}

TEST_F(KeysOfAttempts, ACallInFrontOfAChangedOneIsNoticedByItsValues) {
  const std::string charge = Post("a/charge", R"({"to": "ann", "cents": 500, "at": "16:01"})");
  Retry();
  Post("a/charge", R"({"to": "ann", "cents": 7, "at": "16:02"})");
  EXPECT_EQ(Post("a/charge", R"({"to": "ann", "cents": 500, "at": "16:02"})"), "refused");
  EXPECT_TRUE(absl::StrContains(keys_->doubt().message(), charge));
}

TEST_F(KeysOfAttempts, AChangedCallDoesNotTakeTheKeyOfOneThatIsSkipped) {
  const std::vector first{Post("a/x", "cents=5&at=1"), Post("a/x", "cents=6&at=1")};
  Retry();
  EXPECT_EQ(Post("a/x", "cents=6&at=2"), "refused");
  Retry();
  EXPECT_EQ((std::vector{Post("a/x", "cents=5&at=3"), Post("a/x", "cents=6&at=3")}), first);
}

TEST_F(KeysOfAttempts, TimesThatAgreeByChanceMoveNoKey) {
  const std::vector first{Post("a/x", "cents=5&at=1&until=61"),
                          Post("a/x", "cents=6&at=2&until=62")};
  Retry();
  EXPECT_EQ(
      (std::vector{Post("a/x", "cents=5&at=2&until=62"), Post("a/x", "cents=6&at=2&until=62")}),
      first);
}

TEST_F(KeysOfAttempts, EncryptedBodiesKeepTheirOrder) {
  base::SequentialRandom random(1);
  const auto attempt = [&] {
    std::vector<std::string> keys(CallKeys::kRecordsMax);
    for (std::string& key : keys) {
      std::string body(1024, '\0');
      for (char& byte : body) byte = static_cast<char>(random.Below(256));
      key = Post("a/x", "\x01" + body);
    }
    Retry();
    return keys;
  };
  const std::vector<std::string> first = attempt();
  EXPECT_EQ(attempt(), first);
}

TEST_F(KeysOfAttempts, EqualCallsWithACoarseTimeGetNoThirdKey) {
  const std::vector first{Post("a/x", "cents=5&at=1"), Post("a/x", "cents=5&at=2")};
  Retry();
  EXPECT_EQ(Post("a/x", "cents=5&at=2"), first[1]);
  EXPECT_EQ(Post("a/x", "cents=5&at=2"), "refused");
  Retry();
  EXPECT_EQ((std::vector{Post("a/x", "cents=5&at=3"), Post("a/x", "cents=5&at=3")}), first);
}

TEST_F(KeysOfAttempts, NorDoTheyIfTheTimeAdvancesBetweenThemAgain) {
  const std::vector first{Post("a/x", "\x01 at 1"), Post("a/x", "\x01 at 2")};
  Retry();
  EXPECT_EQ(Post("a/x", "\x01 at 2"), first[1]);
  EXPECT_EQ(Post("a/x", "\x01 at 3"), "refused");
  Retry();
  EXPECT_EQ(Post("a/x", "\x01 at 3"), "refused");
  Retry();
  EXPECT_EQ((std::vector{Post("a/x", "\x01 at 4"), Post("a/x", "\x01 at 4")}), first);
}

TEST_F(KeysOfAttempts, ARetryThatEqualsARefusedRepeatGetsNoSecondKey) {
  const std::string first = Post("a/x", "slow at 1", /*fails=*/true);
  EXPECT_EQ(Post("a/x", "slow at 2"), "refused");
  Retry();
  EXPECT_EQ(Post("a/x", "slow at 2"), "refused");
  Retry();
  EXPECT_EQ(Post("a/x", "slow at 3"), first);
}

TEST_F(KeysOfAttempts, ARefusedRepeatStaysRefusedInItsAttempt) {
  Post("a/x", "slow at 1", /*fails=*/true);
  EXPECT_EQ(Post("a/x", "slow at 2"), "refused");
  EXPECT_EQ(Post("a/x", "slow at 2"), "refused");
}

TEST_F(KeysOfAttempts, ARefusedRequestMovesNoKeyOfAnotherHost) {
  Post("a/hook?to=1", "slow at 1", /*fails=*/true);
  EXPECT_EQ(Post("a/hook?to=2", "at 1"), "refused");
  const std::string other = Post("b/hook?to=3", "at 1");
  EXPECT_TRUE(other.ends_with("-3"));
  Retry();
  Post("a/hook?to=1", "at 2");
  EXPECT_TRUE(Post("a/hook?to=2", "at 2").ends_with("-2"));
  EXPECT_EQ(Post("b/hook?to=3", "at 2"), other);
  Retry();
  Post("a/hook?to=1", "slow at 3", /*fails=*/true);
  EXPECT_EQ(Post("a/hook?to=2", "at 3"), "refused");
  EXPECT_EQ(Post("b/hook?to=3", "at 3"), "refused");
}

TEST_F(KeysOfAttempts, ACallThatCountedAsARepeatDoesNotTakeTheKeyOfTheNext) {
  const std::string apple = Post("a/x", "apple", /*fails=*/true);
  EXPECT_EQ(Post("a/x", "apple", /*fails=*/true), apple);
  const std::string pear = Post("a/x", "pear", /*fails=*/true);
  Retry();
  EXPECT_EQ(Post("a/x", "apple"), apple);
  EXPECT_EQ(Post("a/x", "apple"), "refused");
  EXPECT_EQ(Post("a/x", "pear"), pear);
}

TEST_F(KeysOfAttempts, AClockThatGoesBackGivesNoCallASecondPlace) {
  Post("a/x", "slow at 1");
  Post("a/x", "slow at 1", /*fails=*/true);
  EXPECT_EQ(Post("a/x", "slow at 2"), "refused");
  Retry();
  Post("a/x", "slow at 0");
  Post("a/x", "slow at 1");
  EXPECT_EQ(Post("a/x", "slow at 1"), "refused");
  EXPECT_EQ(keys_->Records().size(), 3u);
}

TEST_F(KeysOfAttempts, ACallKeepsItsKeyIfItBecomesEqualToTheOneBefore) {
  const std::string first = Post("a/x", "price=10");
  const std::string second = Post("a/x", "price=11", /*fails=*/true);
  Retry();
  EXPECT_EQ(Post("a/x", "price=10"), first);
  EXPECT_EQ(Post("a/x", "price=10"), second);
}

TEST_F(KeysOfAttempts, ValuesFromAChangedStatePutNoKeyInDoubt) {
  const std::string first = Post("a/x", "to=ann&status=pending", /*fails=*/true);
  Retry();
  EXPECT_EQ(Post("a/x", "to=ann&status=paid"), first);
  EXPECT_TRUE(Post("a/x", "to=bob&status=pending").ends_with("-2"));
}

TEST_F(KeysOfAttempts, SurviveADeployThatAddsAField) {
  const std::string first = Post("a/x", "to=ann", /*fails=*/true);
  Retry();
  const std::vector both{Post("a/x", "to=ann&note=1"), Post("a/x", "to=bob&note=1")};
  EXPECT_EQ(both[0], first);
  Retry();
  EXPECT_EQ((std::vector{Post("a/x", "to=ann&note=2"), Post("a/x", "to=bob&note=2")}), both);
}

TEST_F(KeysOfAttempts, AChangedRepeatAfterATimeoutWaitsForTheNextAttempt) {
  const std::string first = Post("a/x", "slow at 1", /*fails=*/true);
  EXPECT_EQ(Post("a/x", "slow at 2"), "refused");
  Retry();
  EXPECT_EQ(Post("a/x", "slow at 3"), first);
}

TEST_F(KeysOfAttempts, ARepeatThatWasNotSentPutsNoKeyInDoubt) {
  Post("a/x", "user=ann");
  Post("a/x", "slow=1", /*fails=*/true);
  EXPECT_EQ(Post("a/x", "slow=2"), "refused");
  Retry();
  Post("a/x", "user=ann");
  Post("a/x", "slow=3");
  const std::string receipt = Post("a/x", "receipt=1");
  EXPECT_TRUE(receipt.ends_with("-3"));
  Retry();
  Post("a/x", "slow=4", /*fails=*/true);
  EXPECT_EQ(Post("a/x", "slow=5"), "refused");
  EXPECT_EQ(Post("a/x", "receipt=1"), receipt);
  EXPECT_TRUE(keys_->doubt().ok());
}

TEST_F(KeysOfAttempts, ARepeatThatWasNotSentDoesNotBlockARenamedCall) {
  const std::string first = Post("a/x", "slow=1&user=ann");
  Retry();
  EXPECT_EQ(Post("a/x", "slow=2&name=ann", /*fails=*/true), first);
  EXPECT_EQ(Post("a/x", "slow=3&name=ann"), "refused");
  Retry();
  EXPECT_EQ(Post("a/x", "slow=4&name=ann"), first);
}

TEST_F(KeysOfAttempts, AnUnsentCallDoesNotTakeTheKeyOfARenamedOne) {
  const std::string first = Post("a/x", "slow=1&user=ann");
  Retry();
  EXPECT_EQ(Post("a/x", "slow=2&name=ann", /*fails=*/true), first);
  EXPECT_EQ(Post("a/x", "slow=3&name=bob"), "refused");
  Retry();
  EXPECT_EQ(Post("a/x", "slow=4&name=bob"), "refused");
}

TEST_F(KeysOfAttempts, LookupsTakeNoPlace) {
  const edge::HttpUrl url = edge::ParseHttpUrl("http://a/x").value();
  EXPECT_NE(keys_->KeyOfLookup("GET", url, "").value_or("k"), "k");
  EXPECT_FALSE(keys_->KeyOfLookup("POST", url, "amount=1").has_value());
}

TEST_F(KeysOfAttempts, StayApartBeyondTheRecords) {
  const auto attempt = [this] {
    std::vector<std::string> keys(3 * CallKeys::kRecordsMax);
    for (size_t i = 0; i < keys.size(); ++i) keys[i] = Post(absl::StrCat("a/", i % 3), "");
    return keys;
  };
  const std::vector<std::string> first = attempt();
  EXPECT_EQ(std::set(first.begin(), first.end()).size(), first.size());
  EXPECT_EQ(keys_->Records().size(), CallKeys::kRecordsMax);
  Retry();
  EXPECT_EQ(attempt(), first);
}

// The argument tells the handler how to behave.
constexpr Command<std::string, Empty> kCheckOut{"check-out"};
constexpr Outbox<std::string> kCheckOuts{"check-outs"};
constexpr Outbox<std::string> kSingleShots{"single-shots", /*attempts_max=*/1};

absl::Status ReserveAndCapture(Delivery& delivery, const std::string& habit) {
  if (habit != "skips" || delivery.failures == 0)
    RETURN_IF_ERROR(delivery.Post("http://n3/reserve", habit));
  Delivery::PostOptions options;
  if (habit == "own") options.headers = {{"IDEMPOTENCY-key", "mine"}, {"user-agent", "shop"}};
  if (habit == "blank") options.headers = {{"Idempotency-Key", " "}};
  if (habit == "bad") options.content_type = "a\r\nb: c";
  if (habit == "assigns") delivery.key = "assigned";
  return delivery.Fetch("POST", "http://n3/capture", habit, options).status();
}

// As a program that is deployed in place of one that only captures. It ignores all errors.
absl::Status CaptureFeeFirst(Delivery& delivery, const std::string& habit) {
  delivery.Post("http://n3/capture", "fee").IgnoreError();
  delivery.Post("http://n3/capture", habit).IgnoreError();
  return absl::OkStatus();
}

class CheckOuts : public TestCluster {
 protected:
  CheckOuts() {
    shop_.Handle(kCheckOut, [](Transaction& tx, const std::string& habit) {
      (habit == "once" ? kSingleShots : kCheckOuts).Send(tx, habit);
      return Empty();
    });
    for (const auto& outbox : {kCheckOuts, kSingleShots}) {
      shop_.Handle(outbox, [this](Delivery& delivery, const std::string& habit) {
        failures = delivery.failures;
        return deliver(delivery, habit);
      });
    }
    served = &shop_;
  }

  void PlayAt(const char* version, const std::function<void()>& script) {
    Play([&] {
      fiber::Scope provider(environment->scheduler);
      provider.Spawn("provider", [this](Fiber& fiber) {
        sim::HttpMockProgram("n3:80", std::bind_front(&CheckOuts::Answer, this))(fiber,
                                                                                 *environment);
      });
      Agree(version);
      script();
    });
  }
  void Agree(const char* version) {
    ASSERT_EQ(Grpc(Leader(), "/lockstep.Group/Agree", version).message, "");
  }
  void CheckOut(const char* habit) {
    ASSERT_TRUE(Call(kCheckOut(habit)).ok());
    self->SleepFor(Seconds(1));
  }
  // The one key, or list of keys, that all requests of the call had.
  std::string KeyOf(const std::string& call) {
    EXPECT_EQ(keys[call].size(), 1u) << call;
    return absl::StrJoin(keys[call], " or ");
  }

  std::function<absl::Status(Delivery&, const std::string&)> deliver = ReserveAndCapture;
  uint64_t failures = 0;  // before the last attempt
  bool refuses_captures = false;
  std::map<std::string, std::set<std::string>> keys;  // by body and path
  std::set<std::string> captured;
  std::set<std::string> connections;
  std::set<std::string> agents;

 private:
  edge::HttpResponse Answer(Fiber&, const edge::HttpRequest& request) {
    std::vector<std::string> sent;
    for (const auto& [name, value] : request.headers.all()) {
      if (absl::EqualsIgnoreCase(name, "Idempotency-Key")) sent.push_back(value);
      if (absl::EqualsIgnoreCase(name, "User-Agent")) agents.insert(request.body + " " + value);
    }
    keys[request.body + request.target].insert(absl::StrJoin(sent, ","));
    connections.insert(request.peer);
    if (request.target != "/capture") return edge::PlainText(200, "reserved");
    if (!refuses_captures) captured.insert(request.body);
    return edge::PlainText(refuses_captures ? 503 : 200, "");
  }

  Adder shop_;
};

TEST_F(CheckOuts, EachCallKeepsItsOwnKeyUnderANewLeader) {
  PlayAt("9", [&] {
    refuses_captures = true;
    const std::set<std::string> habits{"plain", "skips", "own", "blank", "assigns"};
    for (const std::string& habit : habits) CheckOut(habit.c_str());
    hosts[Leader()].PowerLoss();
    self->SleepFor(Seconds(1));
    refuses_captures = false;
    self->SleepFor(Seconds(40));
    EXPECT_EQ(captured, habits);
    for (const std::string habit : {"plain", "skips", "blank"}) {
      EXPECT_NE(KeyOf(habit + "/capture"), KeyOf(habit + "/reserve"));
      EXPECT_TRUE(KeyOf(habit + "/capture").ends_with("-c86cadc9-1"));
    }
    EXPECT_EQ(KeyOf("own/capture"), "mine");
    EXPECT_EQ(KeyOf("assigns/capture"), "assigned");
    EXPECT_TRUE(agents.contains("own shop") && agents.contains("plain lockstep"));
  });
}

TEST_F(CheckOuts, ANewLeaderKnowsTheCallsOfAnAttemptThatNeverEnded) {
  PlayAt("9", [&] {
    deliver = [](Delivery& delivery, const std::string& habit) {
      RETURN_IF_ERROR(delivery.Post("http://n3/capture", habit));
      delivery.fiber.SleepFor(Seconds(50));
      return absl::OkStatus();
    };
    CheckOut("goods");
    const size_t leader = Leader();
    deliver = CaptureFeeFirst;
    hosts[leader].PowerLoss();
    self->SleepFor(Seconds(20));
    EXPECT_EQ(KeyOf("goods/capture"), KeyOf("fee/capture"));
    EXPECT_GT(failures, 1u) << "the fee was dropped, and the message counts as delivered";
  });
}

// The handler has 10 microseconds left when it begins to wait.
TEST_F(CheckOuts, AWaitForTheLogDoesNotCountTowardsTheTimeout) {
  PlayAt("9", [&] {
    bool has_waited = false;
    deliver = [&](Delivery& delivery, const std::string&) {
      delivery.fiber.SleepFor(Seconds(60) - Microseconds(10));
      delivery.gate->StoreCalls(delivery.fiber);
      has_waited = true;
      return absl::OkStatus();
    };
    CheckOut("once");
    self->SleepFor(Seconds(70));
    EXPECT_TRUE(has_waited);
  });
}

TEST_F(CheckOuts, ABadHeaderIsNotSent) {
  PlayAt("9", [&] {
    CheckOut("bad");
    EXPECT_GT(failures, 0u);
    EXPECT_TRUE(captured.empty());
  });
}

TEST_F(CheckOuts, AMessageFromBeforeTheAgreementKeepsItsKeys) {
  PlayAt("8", [&] {
    refuses_captures = true;
    CheckOut("plain");
    CheckOut("own");
    Agree("9");
    CheckOut("new");
    refuses_captures = false;
    self->SleepFor(Seconds(20));
    EXPECT_EQ(captured.size(), 3u);
    EXPECT_EQ(KeyOf("plain/capture"), KeyOf("plain/reserve"));
    EXPECT_EQ(KeyOf("own/capture"), KeyOf("own/reserve") + ",mine");
    EXPECT_NE(KeyOf("new/capture"), KeyOf("new/reserve"));
  });
}

TEST_F(CheckOuts, ShareAConnectionUnlessTheyHaveOneAttempt) {
  PlayAt("9", [&] {
    for (int i = 0; i < 10; ++i) CheckOut("plain");
    EXPECT_EQ(connections.size(), 1u);
    CheckOut("once");
    EXPECT_EQ(connections.size(), 3u);
  });
}

}  // namespace
}  // namespace lockstep::service
