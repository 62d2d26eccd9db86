// Mistakes that the default simulation must find without a model or a generator of the user's.
#include <gmock/gmock.h>

#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "lockstep/service.h"
#include "lockstep/sim_test.h"

namespace lockstep::mistaken {
namespace {

enum class Mistake : uint8_t {
  kNone,
  kNoTimerHandler,
  kLateTimerThrows,
  kWrongUrl,
  kOutboxThrows,
  kNoNotify,
  kFlag,
  kDivision,
  kNoToken,
  kGaugeThrows
};

struct Visit {
  std::string guest;
  uint32_t nights;
};

constexpr Command<Visit, uint64_t> kBook{"book", [](const Visit& visit) { return visit.guest; }};
constexpr Query<Visit, uint64_t> kAwaitCheckout{"await",
                                                [](const Visit& visit) { return visit.guest; }};
constexpr Table<std::string, uint64_t> kBills{"bills"};
constexpr Timer<std::string> kCheckout{"checkout"};
constexpr Outbox<std::string> kReceipt{"receipt"};
constexpr GaugeMetric kOpenBill{"hotel_open_bill", "Cents"};
constexpr marks::Mark kMarkWeekElapsed{"hotel.week_elapsed"};

class Hotel final : public Service {
 public:
  explicit Hotel(Mistake mistake, uint32_t slots = 0) : Service("hotel"), mistake_(mistake) {
    if (slots > 0) Declare(Slots{slots});
    Handle(kBook, &Hotel::Book);
    Handle(kOpenBill, [mistake](View& view) {
      const auto bill = kBills.Get(view, "nobody");
      if (!bill && mistake == Mistake::kGaugeThrows) throw std::runtime_error("no bill");
      return static_cast<int64_t>(bill.value_or(0));
    });
    Handle(kReceipt, &Hotel::Mail);
    if (mistake != Mistake::kNoTimerHandler) Handle(kCheckout, &Hotel::CheckOut);
    Handle(kAwaitCheckout, [](View& view, const Visit& visit) {
      const uint64_t bill = kBills.Get(view, visit.guest).value_or(0);
      if (bill % 2 == 0) view.WaitFor(visit.guest, Milliseconds(200));
      return bill;
    });
  }
  std::vector<Setting> DeclareSettings() const override { return {{"tax", &tax_, "Cents"}}; }
  absl::Status Authorize(const Caller& caller) const override {
    if (caller.token == "gest") return absl::UnauthenticatedError("unknown token");
    return mistake_ == Mistake::kNoToken ? absl::UnauthenticatedError("no token")
                                         : absl::OkStatus();
  }

 private:
  uint64_t Book(Transaction& tx, const Visit& visit) const {
    if (mistake_ == Mistake::kDivision && visit.nights == 0) throw std::domain_error("no nights");
    const uint64_t bill = kBills.Get(tx, visit.guest).value_or(0) + 1 +
                          (mistake_ == Mistake::kFlag ? static_cast<uint64_t>(tax_) : 0);
    kBills.Put(tx, visit.guest, bill);
    kCheckout.Set(tx, visit.guest, Seconds(int64_t{7} * 86'400));
    if (bill == 1) kReceipt.Send(tx, visit.guest);
    if (mistake_ != Mistake::kNoNotify) tx.Notify(visit.guest);
    return bill;
  }
  void CheckOut(Transaction& /*tx*/, const std::string& /*guest*/) const {
    marks::Reach(kMarkWeekElapsed);
    if (mistake_ == Mistake::kLateTimerThrows) throw std::runtime_error("no room");
  }
  absl::Status Mail(Delivery& delivery, const std::string& guest) const {
    if (mistake_ == Mistake::kOutboxThrows && delivery.failures == 0)
      throw std::runtime_error("no stamp");
    return delivery.Post(mistake_ == Mistake::kWrongUrl ? "http://mial:80/" : "http://mail:80/",
                         guest);
  }

  Mistake mistake_;
  mutable int64_t tax_ = 0;
};

Simulation With(Mistake mistake, uint32_t slots = 0) {
  return Simulation(Hotel(mistake, slots)).Setup([](Scenario& scenario) {
    scenario.AddHttpHost("mail:80", [](const edge::HttpRequest&) { return 200; });
  });
}

void MisspellToken(Scenario& scenario) {
  scenario.client_options().token = "gest";
  scenario.AddAction([](Turn& turn) {
    if (turn.Below(2) == 0) turn.UseToken("porter");
    turn.Send(kBook({"ann", static_cast<uint32_t>(turn.id())})).IgnoreError();
  });
}

struct Call {
  uint64_t cursor;
};

// Its stream begins at the cursor, not after it. It takes a 504 for a refusal.
struct Reception final : Service {
  static constexpr ServerStream<Call, Call> kCalls{"calls"};
  static constexpr Command<uint64_t, uint64_t> kPay{"pay"};
  static constexpr Outbox<uint64_t> kCharge{"charge"};

  explicit Reception(bool has_stream) : Service("reception") {
    if (has_stream)
      Handle(kCalls, [](View&, const Call& from) {
        return std::vector<Call>{from, {from.cursor + 1}};
      });
    Handle(kPay, [](Transaction& tx, uint64_t cents) {
      kCharge.Send(tx, cents);
      return cents;
    });
    Handle(kCharge, [](Delivery& delivery, uint64_t) {
      absl::Status charged = delivery.Post("http://bank:80/", "");
      if (absl::StrContains(charged.message(), "HTTP 504")) throw std::runtime_error("declined");
      return charged;
    });
  }
};

void AddBank(Scenario& scenario) {
  scenario.AddHttpHost("bank:80", [](const edge::HttpRequest&) { return 200; });
}

SIM_TEST_FINDS(Reception, ACursorThatIsOffByOne, 1, "exactly once",
               Simulation(Reception(true)).Setup([](Scenario& scenario) {
                 scenario.AddAction(
                     [](Turn& turn) { turn.Send(Reception::kCalls({0})).IgnoreError(); });
               }))
SIM_TEST_FINDS(Reception, ALostAnswer, 3, "exception", Simulation(Reception(false)).Setup(AddBank))
SIM_TEST_FINDS(Hotel, AMisspelledToken, 2, "setup", With(Mistake::kNone).Setup(MisspellToken))
SIM_TEST_FINDS(Hotel, AGaugeThatThrows, 1, "state invariants", With(Mistake::kGaugeThrows))
SIM_TEST(Hotel, PassesAndReachesATimerOfAWeek, 3, With(Mistake::kNone).Expect(kMarkWeekElapsed))
SIM_TEST(Hotel, PassesInSlots, 3, With(Mistake::kNone, 2).Expect(kMarkWeekElapsed))
SIM_TEST_FINDS(Hotel, ATimerWithoutAHandler, 1, "exception", With(Mistake::kNoTimerHandler))
SIM_TEST_FINDS(Hotel, ATimerThatThrowsAfterAWeek, 1, "state invariants",
               With(Mistake::kLateTimerThrows, 2))
SIM_TEST_FINDS(Hotel, AnOutboxThatNeverDelivers, 1, "delivery", With(Mistake::kWrongUrl))
SIM_TEST_FINDS(Hotel, AnOutboxHandlerThatThrowsOnce, 1, "exception", With(Mistake::kOutboxThrows))
SIM_TEST_FINDS(Hotel, AMissedNotify, 3, "notify", With(Mistake::kNoNotify, 2))
SIM_TEST_FINDS(Hotel, AResultThatDependsOnAFlag, 1, "settings", With(Mistake::kFlag))
SIM_TEST_FINDS(Hotel, ATestWithoutAToken, 1, "setup", With(Mistake::kNoToken))
SIM_TEST_FINDS(Hotel, AnEdgeOfTheSchema, 1, "exception", With(Mistake::kDivision))

}  // namespace
}  // namespace lockstep::mistaken
