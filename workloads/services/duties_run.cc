// DirectDuties of runs.h.
#include <array>
#include <map>
#include <span>

#include "framework/machine/history.h"
#include "framework/service/backlog.h"
#include "framework/service/post_gate.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"
#include "sim/cluster/exemptions.h"
#include "sim/scenario/stage.h"
#include "workloads/services/lone_leader.h"
#include "workloads/services/runs.h"
#include "workloads/services/steps.h"

namespace lockstep::services {
namespace {

// A job is a row and a timer, which then sends a message. Some services have only one of these two.
class Duties final : private Judge {
 public:
  Duties(sim::Stage& stage, runtime::Environment& environment)
      : stage_(stage),
        clock_(environment.clock),
        leader_(environment, dice_,
                service::MakeTypedMachine(service::Handlers(service_), 0, scan_limit_)) {
    stage.world().draws().FixLimit("outbox.deliveries", deliveries_max_);
    const Timer<uint64_t> timer{"timer"};
    const Table<uint64_t, Empty> table{"jobs"};
    service_.Handle(kAddJob, [=, this](Transaction& tx, uint64_t id) {
      table.Put(tx, id);
      has_timer_ ? timer.Set(tx, id, {.after = jobs_.at(id).delay, .counts_downtime = id % 3 == 0})
                 : Fire(tx, id);
      return Empty();
    });
    if (has_timer_) service_.Handle(timer, [this](Transaction& tx, uint64_t id) { Fire(tx, id); });
    for (const Outbox<uint64_t>& outbox : std::span(kBoxes, has_outbox_ ? 2 : 0))
      service_.Handle(outbox,
                      [this](Delivery& delivery, uint64_t id) { return Deliver(delivery, id); });
    service_.Handle(
        Backfill{table}, [](Transaction&, uint64_t, Empty) {}, Service::Since{2});
  }

  absl::Status Run(Fiber& fiber) {
    leader_.is_flaky = dice_.OneIn(2);
    leader_.Elect();
    for (int left = 40; left > 0; --left) {
      if (stage_.TakesTurn(0)) Step(fiber);
    }
    leader_.is_flaky = false;
    fiber.SleepFor(Seconds(3600));
    RETURN_IF_ERROR(CheckRest(fiber));
    return SurviveCorruptRow(fiber);
  }

 private:
  static constexpr Command<uint64_t, Empty> kAddJob{"add"};
  static constexpr Outbox<uint64_t> kBoxes[] = {{"even"}, {"odd"}};

  struct Job final {
    MonoTime set_at;
    Duration delay;
    uint64_t term;
    uint64_t faults;    // before it was set
    uint64_t failures;  // that its receiver causes
    Duration takes;     // the first attempt
    std::string key{};
    std::optional<std::pair<uint64_t, uint64_t>> attempt{};  // the last one: term and failures
    bool is_delivered = false;
  };

  // A host, a URL or a message.
  struct Receiver final {
    std::shared_ptr<int> running = std::make_shared<int>();  // each handler holds a copy
    MonoTime paused_until;
  };

  void Step(Fiber& fiber) {
    fiber.SleepFor(Milliseconds(dice_.Pick({0, 0, 0, 3, 200, 2000})));
    if (dice_.OneIn(10)) return leader_.Elect();
    if (leader_.machine_version() == 1 && dice_.OneIn(15)) return leader_.Upgrade(fiber);
    if (has_history_ || !dice_.OneIn(25)) return AddJob(fiber);
    // Programs before protocol 8 do not know these.
    if (leader_.proposals.contains(service::kOutcomesCommand) ||
        leader_.proposals.contains(service::kScanLimitCommand))
      stage_.Fail("a new command was proposed before the members agreed on it");
    leader_.Edit(fiber, [&](machine::StoreTransaction& rows) {
      machine::WriteHistory({.id = 0xab, .first_index = 1}, rows);
      has_history_ = true;
    });
  }

  void AddJob(Fiber& fiber) {
    Job& job = jobs_[jobs_.size()];
    job = {fiber.now(),
           Milliseconds(has_timer_ ? dice_.Pick({0, 0, 50, 700, 5000, 200'000}) : 0),
           leader_.term(),
           leader_.faults,
           0,
           {}};
    job.failures = dice_.Pick<uint64_t>({0, 0, 0, 0, 1, 2, 12});
    job.takes =
        Milliseconds(dice_.OneIn(20) ? 61'000 : dice_.Pick({0, 10, 700, urls_ > 0 ? 20'000 : 0}));
    leader_.Apply(fiber, kAddJob(jobs_.size() - 1).bytes);
  }

  void Fire(Transaction& tx, uint64_t id) {
    Job& job = jobs_.at(id);
    const Duration late = clock_.Monotonic() - (job.set_at + job.delay);
    const auto elections = static_cast<int64_t>(leader_.term() - job.term);
    const auto faults = static_cast<int64_t>(leader_.faults - job.faults);
    // A new leader loses the time since the last tick, and so may one whose tick had no answer.
    const Duration excused =
        (elections + faults) * std::clamp(job.delay / 16, Milliseconds(250), Seconds(10));
    const bool is_in_time =
        late <= Milliseconds(100) ||
        sim::Exempts(late <= Milliseconds(100) + excused, {"exemption.timer_late_after_fault"});
    if (late < Duration(0) || !is_in_time || !job.key.empty())
      stage_.Fail(absl::StrCat("a timer fires at the wrong time: job ", id, " is ",
                               late / Milliseconds(1), " ms late"));
    job.key = absl::StrCat(has_history_ ? "00000000000000ab-" : "",
                           has_outbox_ ? kBoxes[id % 2].Send(tx, id) : 0);
    job.is_delivered = !has_outbox_;
  }

  absl::Status Deliver(Delivery& delivery, uint64_t id) {
    Job& job = jobs_.at(id);
    const std::pair attempt(delivery.fencing_token, delivery.failures);
    if (delivery.key != job.key || attempt.first != leader_.term())
      stage_.Fail("wrong key or token of a delivery");
    // Every other message of an outbox has a signed URL, which differs in each attempt.
    const std::string url = id % 4 < 2 || urls_ == 0
                                ? absl::StrCat("url ", id / 4 % std::max<uint64_t>(urls_, 1))
                                : absl::StrCat("signed url ", id, "/", delivery.failures);
    const std::string message = absl::StrCat("job ", id);
    if (urls_ > 0) delivery.gate->Enter(delivery.fiber, "host", url);
    const std::array places = {Occupy(id, url, deliveries_max_),
                               Occupy(id, "host", 4 * deliveries_max_), Occupy(id, message, 1)};
    if (job.attempt == attempt) stage_.Fail("one leader has repeated an attempt");
    job.attempt = attempt;
    const Duration takes = delivery.failures == 0 ? job.takes : Duration(1);
    delivery.fiber.SleepFor(takes);
    if (takes > Seconds(60)) stage_.Fail("a handler that hangs is not unwound");
    job.is_delivered |= delivery.failures >= job.failures;
    if (urls_ == 0) return Require(job.is_delivered, "the receiver is down");
    // A second request must not unwind the handler, and the longest Retry-After counts.
    const Duration pause = Milliseconds(dice_.Pick({0, 300, 3000}));
    delivery.gate->NoteRetryAfter(url, pause);
    delivery.gate->Enter(delivery.fiber, "host", "another url");
    delivery.gate->NoteRetryAfter("another url", pause / 2);
    if (job.is_delivered) return absl::OkStatus();
    for (const std::string& name : {url, message}) {
      MonoTime& until = ReceiverOf(id, name).paused_until;
      until = std::max(until, delivery.fiber.now() + pause);
    }
    return absl::UnavailableError("the receiver is busy");
  }

  // Each leader and each outbox has its own limits.
  Receiver& ReceiverOf(uint64_t id, const std::string& name) {
    return receivers_[{leader_.term(), id % 2, name}];
  }

  std::shared_ptr<int> Occupy(uint64_t id, const std::string& name, uint64_t places) {
    const Receiver& receiver = ReceiverOf(id, name);
    if (std::cmp_greater(receiver.running.use_count(), places))
      stage_.Fail("too many deliveries at a time: " + name);
    if (clock_.Monotonic() < receiver.paused_until)
      stage_.Fail("a delivery ignores a Retry-After: " + name);
    return receiver.running;
  }

  absl::Status CheckRest(Fiber& fiber) {
    for (const auto& [id, job] : jobs_)
      RETURN_IF_ERROR(
          Require(job.is_delivered, absl::StrCat("a timer or a message is lost: job ", id)));
    ASSIGN_OR_RETURN(const auto view, leader_.View());
    const service::Rows rows(fiber, *view);
    RETURN_IF_ERROR(Same("backlog at rest", service::Encoded(service::Backlog::Read(rows)), ""));
    RETURN_IF_ERROR(Same("stored scan limit", rows.GetNumber(service::kScanLimitKey),
                         has_history_ ? scan_limit_ % (1 << 30) : 0));
    const auto before = leader_.proposals;
    fiber.SleepFor(Seconds(30));
    leader_.Elect();
    fiber.SleepFor(Seconds(30));
    return Require(leader_.proposals == before, "a leader without work fills the log");
  }

  // The duties go on once a snapshot has repaired the row.
  absl::Status SurviveCorruptRow(Fiber& fiber) {
    const char* const key =
        dice_.Pick({+service::kClockKey, +service::kLastMessageKey, +service::kLastTimerKey});
    std::optional<std::string> intact;
    leader_.Edit(fiber, [&](machine::StoreTransaction& rows) {
      intact = rows.Get(fiber, machine::Column::kIndex, key).value();
      rows.Put(machine::Column::kIndex, key, "short");
    });
    fiber.SleepFor(Seconds(1));
    RETURN_IF_ERROR(HasCode("doctor's verdict on a corrupt row", leader_.Examine(fiber),
                            absl::StatusCode::kDataLoss));
    leader_.Edit(fiber, [&](machine::StoreTransaction& rows) {
      intact ? rows.Put(machine::Column::kIndex, key, *intact)
             : rows.Delete(machine::Column::kIndex, key);
    });
    fiber.SleepFor(Seconds(5));
    AddJob(fiber);
    fiber.SleepFor(Seconds(600));
    return CheckRest(fiber);
  }

  sim::Stage& stage_;
  runtime::Clock& clock_;
  Dice dice_{stage_.seed()};
  const size_t scan_limit_ = dice_.Pick<size_t>({(1 << 30) - 1, 1 << 30});
  const uint64_t deliveries_max_ = dice_.Between<uint64_t>(1, 3);
  const bool has_timer_ = !dice_.OneIn(5);
  const bool has_outbox_ = !has_timer_ || !dice_.OneIn(6);
  bool has_history_ = false;
  std::map<uint64_t, Job> jobs_;
  const uint64_t urls_ = dice_.Pick<uint64_t>({0, 1, 3});  // 0: the handlers do not post
  std::map<std::tuple<uint64_t, uint64_t, std::string>, Receiver> receivers_;
  Service service_{"duties", 2};
  LoneLeader leader_;
};

}  // namespace

void DirectDuties(sim::Stage& stage) {
  sim::SimNode& host = stage.AddHost({NodeId(1), "n1"});
  stage.Boot(host, [&stage](Fiber& fiber, runtime::Environment& environment) {
    return Duties(stage, environment).Run(fiber);
  });
  stage.Await(
      Seconds(10'000), "the duties hang", [&] { return !host.running(); }, Seconds(10));
}

}  // namespace lockstep::services
