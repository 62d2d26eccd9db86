// A user's simulation of a handler with two calls, and a provider that drops repeats by their key.
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "lockstep/service.h"
#include "lockstep/simulation.h"

namespace lockstep::two_calls {
namespace {

constexpr Command<uint64_t, Empty> kOrder{"order"};
constexpr Outbox<uint64_t> kPayments{"payments"};

enum class Keys { kDefault, kOwn, kOneForBoth, kNewInEachAttempt };

Service Shop(Keys keys) {
  Service shop("shop");
  shop.Handle(kOrder, [](Transaction& tx, uint64_t order) {
    kPayments.Send(tx, order);
    return Empty();
  });
  shop.Handle(kPayments, [keys](Delivery& delivery, uint64_t order) {
    const std::string body = std::to_string(order);
    if (keys == Keys::kOneForBoth) delivery.key = "order-" + body;
    absl::Status reserved = delivery.Post("http://provider/reserve", body);
    if (!reserved.ok()) return reserved;
    std::string key = keys == Keys::kOneForBoth ? delivery.key : "capture-" + body;
    if (keys == Keys::kNewInEachAttempt) key += "-" + std::to_string(delivery.failures);
    Delivery::PostOptions options;
    if (keys != Keys::kDefault) options.headers = {{"Idempotency-Key", key}};
    return delivery.Post("http://provider/capture", body, options);
  });
  return shop;
}

void AddProvider(Scenario& scenario) {
  auto& calls = scenario.Make<std::map<std::string, std::string>>();  // by key
  auto& done = scenario.Make<std::set<std::string>>();
  scenario.AddAction([](Turn& turn) {
    if (turn.Below(10) == 0) turn.Send(kOrder(turn.id())).IgnoreError();
  });
  scenario.AddHttpHost("provider:80", [&](const edge::HttpRequest& request) {
    const std::string call = request.target + " " + request.body;
    const auto [known, is_new] = calls.emplace(*request.headers.Find("Idempotency-Key"), call);
    if (known->second != call) scenario.Fail("two calls have one key: " + call);
    if (is_new && !done.insert(call).second) scenario.Fail("a call took effect twice: " + call);
    return 200;
  });
}

void AddProviderAndDrops(Scenario& scenario) {
  AddProvider(scenario);
  scenario.AllowDroppedMessages();
}

SIM_TEST(TwoCalls, TakeEffectOnce, 6, Simulation(Shop(Keys::kDefault)).Setup(AddProvider))
SIM_TEST(TwoCalls, TakeEffectOnceWithOwnKeys, 6,
         Simulation(Shop(Keys::kOwn)).Setup(AddProviderAndDrops))
SIM_TEST_FINDS(TwoCalls, NeedTwoKeys, 2, "scenario",
               Simulation(Shop(Keys::kOneForBoth)).Setup(AddProvider))
SIM_TEST_FINDS(TwoCalls, NeedStableKeys, 10, "scenario",
               Simulation(Shop(Keys::kNewInEachAttempt)).Setup(AddProvider))

}  // namespace
}  // namespace lockstep::two_calls
