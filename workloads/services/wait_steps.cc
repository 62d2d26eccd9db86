// MakeWaitSteps of part_steps.h. A real call would hide a lost wake-up behind its timeout.
#include <array>
#include <list>

#include "framework/service/event_waits.h"
#include "framework/service/rows.h"
#include "workloads/services/part_steps.h"

namespace lockstep::services {
namespace {

// It is also the group that the calls wait for.
class WaitSteps final : public Steps, private service::GroupLink {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    const bool was_idle = waiters_.empty();
    requests_ = 0;
    const bool adds = dice_.OneIn(2);
    for (int left = adds ? dice_.Between(1, 3) : 0; left > 0; --left) AddWaiter();
    fiber_.SleepFor(Microseconds(dice_.Pick({0, 500, 1500, 2500})));
    if (dice_.OneIn(2)) {
      dice_.From(notified_at_) = ++applied_;
      changed_.WakeAll();
    }
    fiber_.SleepFor(kSettlingTime);
    RETURN_IF_ERROR(CheckWaiters());
    RETURN_IF_ERROR(Require(requests_ <= (was_idle && !adds ? 0 : 20), "a watcher polls in vain"));
    if (!dice_.OneIn(8)) return verdict_;
    // An idle group is asked for its quorum once a second.
    outage_ = dice_.Pick({Outage::kNone, Outage::kQuorum, Outage::kStore});
    std::erase_if(waiters_, [](const Waiter& one) { return one.until != kNoDeadline; });
    fiber_.SleepFor(Seconds(1) + kSettlingTime);
    verdict_.Update(CheckWaiters());
    outage_ = Outage::kNone;
    return verdict_;
  }

 private:
  static constexpr Duration kSettlingTime = Milliseconds(200);
  enum class Outage : uint8_t { kNone, kQuorum, kStore };

  struct Waiter final {
    explicit Waiter(fiber::Scheduler& scheduler) : scope(scheduler) {}

    service::Wait wait{};
    MonoTime until = kNoDeadline;
    std::string story;
    fiber::Scope scope;
  };

  void AddWaiter() {
    Waiter& waiter = waiters_.emplace_back(fiber_.scheduler());
    waiter.wait.bucket = static_cast<uint16_t>(dice_.Below(notified_at_.size()));
    // Its handler may have read the state just before the last event.
    waiter.wait.notified_at = notified_at_[waiter.wait.bucket] - (dice_.OneIn(4) ? 1 : 0);
    // In the middle of this step or the next one.
    if (dice_.OneIn(3)) waiter.until = fiber_.now() + kSettlingTime * dice_.Pick({1, 3}) / 2;
    waiter.scope.Spawn("waiter", [this, &waiter](Fiber& own) {
      const absl::StatusOr<bool> has_retried = waits_.Await(own, waiter.wait, waiter.until, [&] {
        bool& is_retrying = is_retrying_[waiter.wait.bucket];
        verdict_.Update(Require(!std::exchange(is_retrying, true), "waiters do not take turns"));
        own.SleepFor(Microseconds(100));
        is_retrying = false;
        waiter.story += "retried ";
      });
      waiter.story += has_retried.ok() ? (*has_retried ? "and woken" : "timed out")
                                       : CodeOf(has_retried.status());
    });
  }

  absl::Status CheckWaiters() {
    for (const Waiter& waiter : waiters_) {
      const char* expected = fiber_.now() > waiter.until ? "timed out" : "";
      if (notified_at_[waiter.wait.bucket] > waiter.wait.notified_at)
        expected = "retried and woken";
      if (outage_ != Outage::kNone) expected = "UNAVAILABLE";
      RETURN_IF_ERROR(Same("end of a wait", waiter.story, expected));
    }
    // Some clients give up.
    waiters_.remove_if([&](const Waiter& one) { return !one.story.empty() || dice_.OneIn(8); });
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> Run(Fiber& fiber, service::GroupCall call,
                                  MonoTime deadline) override {
    ++requests_;
    if (call.verb == service::GroupCall::Verb::kAwaitApplied) {
      while (applied_ < call.index) {
        if (!changed_.Wait(fiber, deadline)) return absl::DeadlineExceededError("idle");
      }
      return service::Pack(applied_);
    }
    const bool needs_quorum = call.staleness_ns == 0 && call.is_of_client;
    if (outage_ == (needs_quorum ? Outage::kQuorum : Outage::kStore) || deadline <= fiber.now())
      return absl::UnavailableError("injected");
    std::string indexes;
    for (auto rest = service::SplitRequest(call.bytes).message; !rest.empty();
         rest.remove_prefix(sizeof(uint64_t)))
      indexes +=
          service::Pack(notified_at_.at(base::ReadBigEndian(rest.substr(0, sizeof(uint64_t)))));
    // The answers of a slot on another node can overtake each other.
    fiber.SleepFor(Milliseconds(dice_.Pick({1, 1, 5})));
    return indexes;
  }

  uint64_t applied_ = 1;
  std::array<uint64_t, 3> notified_at_{1, 1, 1};  // by bucket
  std::array<bool, 3> is_retrying_{};
  fiber::WaitQueue changed_;
  Outage outage_ = Outage::kNone;
  int requests_ = 0;  // in this step
  absl::Status verdict_;
  service::EventWaits waits_{fiber_.scheduler(), *this};
  std::list<Waiter> waiters_;
};

}  // namespace

std::unique_ptr<Steps> MakeWaitSteps(const Steps::Setup& setup) {
  return std::make_unique<WaitSteps>(setup);
}

}  // namespace lockstep::services
