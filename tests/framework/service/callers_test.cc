// Principals, streams and slots on a simulated cluster.
#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "framework/calls/call_format.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

struct Step {
  uint64_t cursor;
};

constexpr Command<std::tuple<std::string, std::string>, Empty> kSetToken{"set-token"};
constexpr Command<std::string, std::string> kSign{"sign",
                                                  [](const std::string& key) { return key; }};
constexpr ServerStream<Step, Step> kSteps{"steps"};
constexpr Table<std::string, std::string> kOwners{"owners"};

struct Guarded final : Adder {
  explicit Guarded(uint32_t slots) {
    if (slots > 0) Declare(Slots{slots});
    Handle(kAuthentication, [](View& view, const Caller& caller) -> absl::StatusOr<std::string> {
      if (caller.token.empty()) return "guest";
      std::string owner = kOwners.Get(view, HashToken(caller.token)).value_or("");
      if (owner.empty()) return absl::UnauthenticatedError("unknown token");
      return owner;
    });
    Handle(kSetToken, [](Transaction& tx, const std::tuple<std::string, std::string>& grant) {
      kOwners.Put(tx, std::get<0>(grant), std::get<1>(grant));
      return Empty();
    });
    Handle(kSign, [](Transaction& tx, const std::string&) {
      return absl::StrCat(std::string(tx.principal()), " ", Increment(tx, 1), " in ", tx.slot());
    });
    Handle(kSteps, [](View& view, Step after) -> absl::StatusOr<std::vector<Step>> {
      const auto total = static_cast<uint64_t>(Total(view));
      if (after.cursor > total) return absl::OutOfRangeError("no such cursor");
      if (after.cursor < total) return std::vector<Step>{{after.cursor + 1}};
      view.WaitFor("total", Seconds(5));
      return std::vector<Step>();
    });
  }
};

class Callers : public TestCluster {
 protected:
  absl::StatusOr<std::string> Sign(const char* token, size_t at, const char* idempotency_key = "") {
    Client own(*environment,
               {.endpoints = {Address(at)}, .token = token, .discovers_members = false});
    return own.Call(*self, kSign("key"), {.idempotency_key = idempotency_key});
  }
  void Grant(const char* token, const char* owner) {
    ASSERT_TRUE(Call(kSetToken({HashToken(token), owner})).ok());
  }

  Guarded whole{0};
  Guarded slotted{4};
};

TEST_F(Callers, EachPrincipalHasItsOwnIdempotencyKeys) {
  served = &whole;
  Play([&] {
    Grant("a", "ann");
    Grant("a2", "ann");
    Grant("b", "bob");
    EXPECT_EQ(Sign("a", 0, "order-1").value_or(""), "ann 1 in 0");
    EXPECT_EQ(Sign("b", 1, "order-1").value_or(""), "bob 2 in 0");
    EXPECT_EQ(Sign("a2", 2, "order-1").value_or(""), "ann 1 in 0");
  });
}

TEST_F(Callers, ARevokedTokenIsRefusedAtOnceByEveryMemberAndSlot) {
  served = &slotted;
  Play([&] {
    for (size_t at = 0; at < kNodes; ++at) {
      Grant("a", "ann");
      EXPECT_TRUE(Sign("a", at).value_or("").starts_with(absl::StrCat("ann ", at + 1, " in ")));
      Grant("a", "");
      EXPECT_TRUE(Fails(Sign("a", at), "unknown token"));
    }
  });
}

TEST_F(Callers, ACallerCannotNameItsOwnPrincipal) {
  served = &whole;
  Play([&] {
    EXPECT_FALSE(client->Propose(*self, WithPrincipal("ann", kSign("key").bytes)).ok());
    EXPECT_EQ(Call(kTotal()).value_or(-1), 0);
  });
}

TEST_F(Callers, KeysSpreadOverAllSlotsAndOutliveAMember) {
  served = &slotted;
  Play([&] {
    std::set<char> slots;
    for (int key = 0; key < 40; ++key) {
      if (key == 20) hosts[Leader()].Kill();
      slots.insert(Call(kSign(absl::StrCat(key))).value_or("?").back());
    }
    EXPECT_EQ(std::string(slots.begin(), slots.end()), "1234");
  });
}

TEST_F(Callers, AStreamResumesAtItsCursorAfterItsMemberDies) {
  served = &whole;
  Play([&] {
    fiber::Scope writer(self->scheduler());
    writer.Spawn("writer", [&](Fiber& own) {
      for (;; own.SleepFor(Milliseconds(100))) client->Call(own, kIncrement(1)).IgnoreError();
    });
    uint64_t last = 0;
    const auto take = [&](Step step) {
      EXPECT_EQ(step.cursor, ++last);
      if (last == 5) hosts[0].Kill();
      return last < 20;
    };
    EXPECT_EQ(client->Subscribe(*self, kSteps, {0}, take), absl::OkStatus());
    EXPECT_EQ(last, 20u);
    EXPECT_TRUE(absl::IsOutOfRange(client->Subscribe(*self, kSteps, {1000}, take)));
  });
}

}  // namespace
}  // namespace lockstep::service
