// The default simulation gives each handler its rare outcomes, and says which it has not reached.
#include <gmock/gmock.h>

#include <cstdint>
#include <map>
#include <stdexcept>
#include <string>
#include <tuple>
#include <vector>

#include "lockstep/service.h"
#include "lockstep/simulation.h"
#include "sim/report/outcomes.h"

namespace lockstep::shop {
namespace {

using testing::HasSubstr;

enum class Slip : uint8_t {
  kNone,
  kIgnoresDrop,
  kLateAnswer,
  kFewPauses,
  kUnmigratedRow,
  kSkipsMessage,
  kReadsMode
};

struct Position {
  uint64_t cursor;
};
using OrderKey = std::tuple<std::string, uint64_t>;

constexpr Command<uint64_t, uint64_t> kOrder{"order"};
constexpr Command<uint64_t, uint64_t> kUnused{"unused"};
constexpr ServerStream<Position, Position> kNews{"news"};
constexpr Table<OrderKey, uint64_t> kUnpaid{"unpaid"};
constexpr Table<uint64_t, uint64_t> kSales{"sales"};
constexpr Table<uint64_t, uint64_t> kTaxes{"taxes"};  // from version 2 on
constexpr Timer<OrderKey> kLapse{"lapse"};
constexpr Inbox<uint64_t> kSold{"sold"};
constexpr Outbox<OrderKey> kCharge{"charge", /*attempts_max=*/9};

class Shop final : public Service {
 public:
  explicit Shop(Slip slip, uint32_t version = 1) : Service("shop", version), slip_(slip) {
    Handle(kOrder, &Shop::Order);
    Handle(kUnused, [](Transaction&, uint64_t id) { return id; });
    Handle(kNews, [slip](View&, const Position& after) {
      const uint64_t first = after.cursor + (slip == Slip::kSkipsMessage ? 2 : 1);
      return std::vector<Position>{{first}, {first + 1}};
    });
    Handle(kLapse, [](Transaction& tx, const OrderKey& key) { kUnpaid.Delete(tx, key); });
    Handle(kCharge, &Shop::Charge, &Shop::Settle);
    Handle(kSold, [](Transaction& tx, uint64_t id) {
      kSales.Put(tx, id, 1);
      if (tx.version() >= 2) kTaxes.Put(tx, id, 1);
    });
    if (version < 2) return;
    Handle(
        Backfill{kSales}, [](Transaction& tx, uint64_t id, uint64_t) { kTaxes.Put(tx, id, 1); },
        Since{2});
  }
  std::vector<Setting> DeclareSettings() const override {
    return {{"mode", &mode_, "Prices", Setting::OneOf({"net", "gross"})}};
  }

 private:
  uint64_t Order(Transaction& tx, uint64_t id) const {
    if (slip_ == Slip::kUnmigratedRow && kTaxes.First(tx) &&
        kTaxes.Scan(tx).size() < kSales.Scan(tx).size())
      throw std::logic_error("a sale has no tax");
    kUnpaid.Put(tx, {"ann", id}, 1);
    kLapse.Set(tx, {"ann", id}, Seconds(3600));
    kCharge.Send(tx, {"ann", id});
    return slip_ == Slip::kReadsMode ? mode_.size() : id;
  }
  absl::StatusOr<uint64_t> Charge(Delivery& delivery, const OrderKey& /*key*/) const {
    if (slip_ == Slip::kFewPauses && delivery.failures == 4) throw std::out_of_range("no pause");
    const absl::Status charged = delivery.Post("http://bank:80/", "");
    return charged.ok() ? absl::StatusOr<uint64_t>(1) : charged;
  }
  void Settle(Transaction& tx, const OrderKey& key, const absl::StatusOr<uint64_t>& paid) const {
    if (slip_ == Slip::kIgnoresDrop && !paid.ok()) throw std::logic_error("no answer");
    if (slip_ == Slip::kLateAnswer && paid.ok() && !kUnpaid.Get(tx, key))
      throw std::logic_error("no order");
    kUnpaid.Delete(tx, key);
    kLapse.Cancel(tx, key);
    if (paid.ok()) kSold.Send(tx, "", std::get<1>(key));
  }

  Slip slip_;
  mutable std::string mode_ = "net";
};

Simulation ShopWith(Slip slip, uint32_t version = 1) {
  const auto generate = [](Turn& turn) -> Operation {
    if (turn.id() / 1000 % 4 == 0) return kNews({0});
    return kOrder(turn.id());
  };
  Simulation simulation(Shop(slip, version), generate);
  if (version > 1) simulation.UpgradeFrom(Shop(slip));
  return simulation.Tune([](auto& options) { options.operations_per_second = 10; })
      .Setup([](Scenario& run) {
        run.AddHttpHost("bank:80", [](const edge::HttpRequest&) { return 200; });
      });
}

// Of a run in which one client orders once.
std::string VerdictOfOneOrder(const Simulation& simulation, const std::string& faults = "") {
  const sim::Tape tape = *sim::Tape::Parse("tape 2\nseed 1\nclient.turn 0 0 1\n" + faults);
  const sim::RunResult result = sim::RunSeed(1, simulation, &tape);
  return result.violation ? result.violation->verdict : "passed";
}

TEST(HandlerOutcomes, AllAreReachedOrListed) {
  const sim::RunOptions options = ShopWith(Slip::kNone, 2);
  std::map<std::string, uint64_t> marks;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    const sim::RunResult result = sim::RunSeed(seed, options);
    ASSERT_EQ(result.violation ? result.violation->verdict : "", "") << "seed " << seed;
    for (const auto& [mark, count] : result.marks) marks[mark] += count;
  }
  EXPECT_EQ(sim::OutcomeLines(marks),
            "the handlers met 21 of 26 outcomes; not reached:\n"
            "  command order: refused\n"
            "  command unused: NEVER TESTED\n"
            "  stream news: refused\n");
}

TEST(HandlerOutcomes, OneOrderShowsAMistakeAndItsTypedKey) {
  EXPECT_EQ(VerdictOfOneOrder(ShopWith(Slip::kNone), "outbox.refusals 0 0 6\n"), "passed");
  EXPECT_THAT(VerdictOfOneOrder(ShopWith(Slip::kFewPauses), "outbox.refusals 0 0 6\n"),
              HasSubstr("no pause"));
  EXPECT_THAT(VerdictOfOneOrder(ShopWith(Slip::kIgnoresDrop)),
              HasSubstr("drops the outbox messages around (order 1000)"));
  EXPECT_THAT(VerdictOfOneOrder(ShopWith(Slip::kLateAnswer)), HasSubstr(R"(["ann",1000])"));
}

TEST(HandlerOutcomes, OnlyATestThatAllowsDropsSeesThem) {
  Simulation simulation = ShopWith(Slip::kIgnoresDrop);
  EXPECT_THAT(VerdictOfOneOrder(simulation, "outbox.drops 0 0 1\n"), HasSubstr("this happens if"));
  simulation.Setup([](Scenario& run) { run.AllowDroppedMessages(); });
  EXPECT_THAT(VerdictOfOneOrder(simulation, "outbox.drops 0 0 1\n"),
              HasSubstr("no answer; at index"));
}

SIM_TEST_FINDS(HandlerOutcomes, ACommandBetweenBatches, 20, "exception",
               ShopWith(Slip::kUnmigratedRow, 2))
SIM_TEST_FINDS(HandlerOutcomes, AStreamThatSkips, 2, "exactly once", ShopWith(Slip::kSkipsMessage))
SIM_TEST_FINDS(HandlerOutcomes, ASettingWithFewValues, 2, "settings", ShopWith(Slip::kReadsMode))

}  // namespace
}  // namespace lockstep::shop
