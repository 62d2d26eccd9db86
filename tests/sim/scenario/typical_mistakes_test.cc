// Mistakes that the default simulation must find without a model or a generator of the user's.
#include <gmock/gmock.h>

#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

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
  kNoToken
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
constexpr marks::Mark kMarkWeekElapsed{"hotel.week_elapsed"};

class Hotel final : public Service {
 public:
  explicit Hotel(Mistake mistake, uint32_t slots = 0) : Service("hotel"), mistake_(mistake) {
    if (slots > 0) Declare(Slots{slots});
    Handle(kBook, &Hotel::Book);
    Handle(kReceipt, &Hotel::Mail);
    if (mistake != Mistake::kNoTimerHandler) Handle(kCheckout, &Hotel::CheckOut);
    Handle(kAwaitCheckout, [](View& view, const Visit& visit) {
      const uint64_t bill = kBills.Get(view, visit.guest).value_or(0);
      if (bill % 2 == 0) view.WaitFor(visit.guest, Milliseconds(200));
      return bill;
    });
  }
  std::vector<Setting> DeclareSettings() const override { return {{"tax", &tax_, "Cents"}}; }
  absl::Status Authorize(const Caller& /*caller*/) const override {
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
