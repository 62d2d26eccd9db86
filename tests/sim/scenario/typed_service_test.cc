// A typed service with a timer, a waiting call and an outbox, beside a mock webhook.
#include <gmock/gmock.h>

#include <set>
#include <stdexcept>
#include <string>

#include "lockstep/service.h"
#include "lockstep/simulation.h"
#include "sim/report/story.h"

namespace lockstep::reminders {
namespace {

constexpr Command<uint64_t, uint64_t> kRemind{"remind"};
constexpr Command<uint64_t, uint64_t> kAwait{"await"};
constexpr Table<uint64_t, uint64_t> kRung{"rung"};
constexpr Timer<uint64_t> kDue{"due"};
constexpr Outbox<uint64_t> kHook{"hook"};
constexpr marks::Mark kMarkRepeated{"reminders.delivered_again"};
constexpr marks::Mark kMarkHostRestarted{"reminders.host_restarted"};

uint64_t Remind(Transaction& transaction, uint64_t id) {
  kDue.Set(transaction, id, Milliseconds(200));
  return id;
}

Service Reminders(bool retries) {
  Service service("reminders");
  service.Handle(kRemind, Remind);
  service.Handle(kAwait, [](Transaction& transaction, uint64_t id) {
    const std::optional<uint64_t> index = kRung.Get(transaction, id);
    if (!index) transaction.WaitFor("rung", Milliseconds(500));
    return index.value_or(0);
  });
  service.Handle(kDue, [](Transaction& transaction, uint64_t id) {
    kRung.Put(transaction, id, transaction.index());
    kHook.Send(transaction, id);
    transaction.Notify("rung");
  });
  service.Handle(kHook, [retries](Delivery& delivery, uint64_t id) {
    const absl::Status status = delivery.Post("http://hooks:80/", std::to_string(id));
    return retries ? status : absl::OkStatus();
  });
  return service;
}

void AddWebhook(Scenario& scenario) {
  auto& wanted = scenario.Make<std::set<std::string>>();
  auto& delivered = scenario.Make<std::set<std::string>>();
  scenario.AddAction([](Turn& turn) {
    if (const auto id = turn.Send(kRemind(turn.id())); id.ok())
      turn.Send(kAwait(*id)).IgnoreError();
  });
  scenario.OnCommand([&](auto command, auto, auto&) {
    if (const auto id = kRemind.Parse(command)) wanted.insert(std::to_string(*id));
    return absl::OkStatus();
  });
  scenario.AddHttpHost("hooks:80", [&](const edge::HttpRequest& request) {
    if (!wanted.contains(request.body)) scenario.Fail("an unknown reminder: " + request.body);
    marks::Sometimes(!delivered.insert(request.body).second, kMarkRepeated);
    return 200;
  });
  scenario.AddHost("bystander", [&boots = scenario.Make<int>()](Fiber& fiber, auto&) {
    marks::Sometimes(++boots > 1, kMarkHostRestarted);
    fiber.SleepFor(Seconds(1'000'000));
  });
  scenario.Eventually([&] {
    return delivered == wanted ? absl::OkStatus() : absl::InternalError("a reminder was lost");
  });
}

// Returns the verdict on a run without faults, in which one client takes one turn.
std::string VerdictOfOneTurn(const Simulation& simulation, const std::string& more_decisions) {
  const sim::Tape tape = *sim::Tape::Parse("tape 2\nseed 1\nclient.turn 0 0 1\n" + more_decisions);
  const sim::RunResult result = sim::RunSeed(1, simulation, &tape);
  EXPECT_GT(result.completed, 0u);
  EXPECT_EQ(result.unused_entries, 0u);
  return result.violation ? result.violation->verdict : "passed";
}

TEST(Reminders, ReachAPlainWebhookWhilePeersUseTls) {
  EXPECT_EQ(
      VerdictOfOneTurn(Simulation(Reminders(true)).Setup(AddWebhook), "shape.peer_tls 0 0 1\n"),
      "passed");
}

TEST(Reminders, ATimerThatThrowsFailsTheRun) {
  Service service("reminders");
  service.Handle(kRemind, Remind);
  service.Handle(kDue, [](Transaction&, uint64_t) { throw std::runtime_error("no bell"); });
  EXPECT_THAT(VerdictOfOneTurn(Simulation(service, [](Turn&) { return kRemind(1); }), ""),
              testing::ContainsRegex("the timer 'due' failed for the key 1 .*no bell"));
}

TEST(Reminders, AReportDecodesCallsAndShowsWhatEachNodeWrote) {
  Service service("reminders");
  service.Handle(kRemind, [](Transaction& tx, uint64_t id) {
    if (!kDue.Get(tx, id)) kDue.Set(tx, id, Milliseconds(10));
    return id;
  });
  service.Handle(kDue, [](Transaction& tx, uint64_t id) { kRung.Put(tx, id, tx.index()); });
  const auto fail_later = [](Scenario& scenario) {
    scenario.OnCommand([calls = 0](auto command, auto, auto&) mutable {
      return kRemind.Parse(command) && ++calls == 30 ? absl::InternalError("enough")
                                                     : absl::OkStatus();
    });
  };
  const sim::RunOptions options =
      Simulation(service, [](Turn&) { return kRemind(77); }).Setup(fail_later);
  sim::Timeline timeline;
  sim::RunOptions recorded = options;
  recorded.recorder = &timeline;
  const sim::RunResult result = sim::RunSeed(1, recorded);
  ASSERT_TRUE(result.violation.has_value());
  EXPECT_EQ(result.hash, sim::RunSeed(1, options).hash);
  const std::string verdict = result.violation.value_or(checkers::Violation()).verdict;
  EXPECT_THAT(verdict, testing::HasSubstr("(remind 77)"));
  EXPECT_THAT(
      sim::KeyStory(timeline, verdict),
      testing::ContainsRegex("n1 n2.* entry [0-9]+ \\(a tick of the timers\\): rung 77 = [0-9]+"));
}

SIM_TEST(
    Reminders, AreDelivered, 20,
    Simulation(Reminders(true)).Setup(AddWebhook).Expect(kMarkRepeated).Expect(kMarkHostRestarted))
SIM_TEST_FINDS(Reminders, NeedRetries, 50, "eventually",
               Simulation(Reminders(false)).Setup(AddWebhook))

}  // namespace
}  // namespace lockstep::reminders
