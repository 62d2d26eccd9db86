// RunCourier: the leader's side of the outboxes.
#include <algorithm>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "framework/machine/crash_guard.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/duty_failure.h"
#include "framework/service/outbox.h"
#include "framework/service/outbox_history.h"
#include "framework/service/post_gate.h"
#include "framework/service/receivers.h"
#include "framework/service/service_format.h"
#include "framework/service/shard_pools.h"

namespace lockstep::service {
namespace {

// The limits are per outbox. This one is both the number of its slots and of requests to one URL.
constexpr limits::Tunable<size_t> kDeliveriesMax{"outbox.deliveries", 16, 1, 3};
constexpr size_t kBusyUrlsPerHost = 4;
// A Post that takes longer gives its slot to the next message, which may have another receiver.
constexpr Duration kSlowPost = Milliseconds(500);
// Bounds memory and sockets, because each message in flight counts as at least kDeliveryBytesMin.
constexpr size_t kBytesInFlightMax = size_t{16} << 20;
constexpr size_t kDeliveryBytesMin = size_t{64} << 10;
constexpr size_t kWaitingMessagesMax = 250'000;
constexpr limits::Tunable<size_t> kQueuedRowsPerPause{"outbox.rows_per_pause", 1024, 1, 8};

constexpr limits::Tunable<size_t> kUnreportedMax{"outbox.unreported", 256, 1, 4};
constexpr Duration kDeliveryTimeout = Seconds(60);
constexpr Duration kReportTimeout = Seconds(5);
constexpr Duration kReportPause = Milliseconds(100);
constexpr Duration kCourierPause = Milliseconds(5);
constexpr Duration kWarningInterval = Seconds(1);
// An answer and the rest of its report must fit into a log entry.
constexpr size_t kAnswerBytesMax = size_t{1} << 20;
constexpr limits::Tunable<size_t> kReportBytes{"outbox.report_bytes", size_t{256} << 10, 1, 64};
constexpr size_t kErrorBytesMax = 500;

struct Report final {
  Outcome outcome;
  bool needs_new_format = false;
};

void ProposeReport(Fiber& fiber, machine::LeaderContext& leader, const std::string& command) {
  while (!leader.Propose(fiber, command, fiber.now() + kReportTimeout).ok()) {
    fiber.SleepFor(kReportPause);
  }
}

// Stores the calls of running attempts, many with one entry. They do not share that of the
// outcomes, which waits for as long as the handler of an answer does.
class CallRecorder final {
 public:
  explicit CallRecorder(machine::LeaderContext& leader)
      : leader_(leader), proposer_(leader.environment().scheduler) {
    proposer_.Spawn("outbox.calls", [this](Fiber& fiber) { Run(fiber); });
  }

  // Suspends until they are applied.
  void Store(Fiber& fiber, AttemptCalls calls) {
    waiting_.Push(fiber, std::move(calls));
    const uint64_t own = ++pushed_;
    while (stored_ < own) progress_.Wait(fiber);
  }

 private:
  void Run(Fiber& fiber) {
    for (;;) {
      CallsList list;
      size_t bytes = 0;
      for (auto next = waiting_.Pop(fiber); next;
           next = bytes < kReportBytes() ? waiting_.TryPop() : std::nullopt) {
        bytes += BytesOfCalls(next->calls);
        list.push_back(*std::move(next));
      }
      ProposeReport(fiber, leader_, internal::EncodeRequest(kCallsCommand, Encoded(list)));
      stored_ += list.size();
      CHECK_LE(stored_, pushed_);
      progress_.WakeAll();
    }
  }

  machine::LeaderContext& leader_;
  fiber::Queue<AttemptCalls> waiting_{kUnreportedMax()};
  uint64_t pushed_ = 0;
  uint64_t stored_ = 0;
  fiber::WaitQueue progress_;
  fiber::Scope proposer_;
};

// One call of a handler, and the places that it holds at receivers.
class DeliveryAttempt final : public PostGate {
 public:
  // `place` is that which Receivers::Resume has acquired.
  DeliveryAttempt(Receivers& receivers, CallRecorder& recorder, uint64_t id, uint64_t position,
                  std::optional<Receivers::Key> place, Terms terms)
      : receivers_(receivers),
        recorder_(recorder),
        position_(position),
        own_key_{id, SIZE_MAX},
        terms_(std::move(terms)) {
    if (place) places_.push_back(*place);
  }

  void Enter(Fiber& fiber, std::string_view host, std::string_view url) override {
    // Unwinding the handler at a later request would repeat the earlier ones.
    if (has_posted_) return;
    const bool has_waited = !places_.empty();
    ReleasePlaces();
    const std::vector<Receivers::Key> keys = {
        own_key_, UrlKey(url), Receivers::Key::Of(host, kBusyUrlsPerHost * kDeliveriesMax())};
    for (const Receivers::Key key : keys) {
      if (receivers_.HasRoom(key) && (has_waited || !receivers_.HasWaiting(key))) continue;
      waits_for_ = key;
      ended_.Set();
      fiber::Event().Wait(fiber);
    }
    has_posted_ = true;
    places_ = keys;
    for (const Receivers::Key key : keys) receivers_.Acquire(key);
  }

  void NoteRetryAfter(std::string_view url, Duration pause) override {
    if (pause <= pause_) return;
    pause_ = pause;
    paused_url_ = UrlKey(url);
  }

  Terms terms() override { return terms_; }

  void StoreCalls(Fiber& fiber) override {
    const MonoTime begun = fiber.now();
    ++storing_;
    const absl::Cleanup end = [this] { --storing_; };
    recorder_.Store(fiber, {position_, terms_.keys->Records()});
    time_storing_ += fiber.now() - begun;
  }

  // A wait for the log, as in the pause of an upgrade, is not the handler's fault. So it does not
  // count, and makes no dead letter.
  MonoTime Deadline(MonoTime begun, MonoTime now) const {
    return storing_ > 0 ? now + kSlowPost : begun + kDeliveryTimeout + time_storing_;
  }

  // Only for a failed attempt: a handler that falls back on another receiver must go on running.
  void PauseAsAsked(MonoTime now) {
    if (pause_ == Duration(0)) return;
    receivers_.Pause(paused_url_, now + pause_);
    receivers_.Pause(own_key_, now + pause_);
  }

  void ReleasePlaces() {
    for (const Receivers::Key key : std::exchange(places_, {})) receivers_.Release(key);
  }

  fiber::Event& ended() { return ended_; }
  Duration pause() const { return pause_; }
  bool has_posted() const { return has_posted_; }
  const std::optional<Receivers::Key>& waits_for() const { return waits_for_; }

 private:
  static Receivers::Key UrlKey(std::string_view url) {
    return Receivers::Key::Of(url, kDeliveriesMax());
  }

  Receivers& receivers_;
  CallRecorder& recorder_;
  const uint64_t position_;
  // Pauses the message itself, because a signed URL differs from one attempt to the next.
  const Receivers::Key own_key_;
  const Terms terms_;
  std::vector<Receivers::Key> places_;
  bool has_posted_ = false;
  std::optional<Receivers::Key> waits_for_;
  Duration pause_{0};
  Receivers::Key paused_url_;
  size_t storing_ = 0;  // fibers in StoreCalls
  Duration time_storing_{0};
  fiber::Event ended_;
};

// Delivers the messages of one outbox. Each courier reads the common queue at its own pace.
class Courier final {
 public:
  Courier(machine::LeaderContext& leader, Handlers handlers, std::string outbox, uint32_t slot,
          std::shared_ptr<edge::OutsidePool> pool, CallRecorder& recorder,
          fiber::Queue<Report>& outcomes)
      : leader_(leader),
        handlers_(handlers),
        outbox_(std::move(outbox)),
        slot_(slot),
        pool_(std::move(pool)),
        recorder_(recorder),
        outcomes_(outcomes),
        fibers_(leader.environment().scheduler) {
    fibers_.Spawn("outbox.read", [this](Fiber& fiber) { ReadQueue(fiber); });
    fibers_.Spawn("outbox.resume", [this](Fiber& fiber) { ResumeWaiting(fiber); });
  }

 private:
  void ReadQueue(Fiber& fiber) {
    for (;;) {
      const auto has_read = CatchDutyFailure(fiber, leader_, [&] { return Step(fiber); });
      if (!has_read.value_or(false)) fiber.SleepFor(kCourierPause);
    }
  }

  // Starts deliveries, or waits for the state to change. Returns whether it read any message.
  absl::StatusOr<bool> Step(Fiber& fiber) {
    const uint64_t seen_index = leader_.applied_index();
    ASSIGN_OR_RETURN(const std::vector<machine::Row> queued, ReadNext(fiber));
    if (queued.empty()) leader_.AwaitApplied(fiber, seen_index + 1, kNoDeadline);
    for (const machine::Row& row : queued) {
      // Lets the loop serve its sockets while this courier passes a long backlog.
      if (++rows_read_ % kQueuedRowsPerPause() == 0) fiber.SleepFor(Duration(1));
      Unpack(row.key.substr(1), last_read_);
      StoredMessage message = StoredMessage::Decode(row.value);
      if (!IsOwn(message)) continue;
      while (slots_taken_ == kDeliveriesMax() || bytes_in_flight_ >= kBytesInFlightMax ||
             receivers_.size() >= kWaitingMessagesMax) {
        changed_.Wait(fiber);
      }
      Start(last_read_, std::move(message), std::nullopt);
    }
    return !queued.empty();
  }

  absl::StatusOr<std::vector<machine::Row>> ReadNext(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto view, leader_.View());
    const Rows rows(fiber, *view);
    const uint64_t last = rows.GetNumber(kLastMessageKey);
    if (last <= last_read_) return std::vector<machine::Row>();
    history_ = OutboxHistory(rows);
    if (history_.is_held()) return std::vector<machine::Row>();
    auto queued = rows.Scan({.prefix = kQueuedMessages,
                             .from = kQueuedMessages + Pack(last_read_ + 1),
                             .limit = kDeliveriesMax()});
    if (queued.empty()) last_read_ = last;
    return queued;
  }

  // The first courier also reports the messages that have no handler.
  bool IsOwn(const StoredMessage& message) const {
    return message.outbox == outbox_ ||
           (outbox_ == handlers_.all(Handlers::Kind::kOutbox).begin()->first &&
            handlers_.Find(Handlers::Kind::kOutbox, message.outbox) == nullptr);
  }

  // These messages take no slot and only half of the bytes, so new ones always get their turn.
  void ResumeWaiting(Fiber& fiber) {
    for (;;) {
      const MonoTime next_end = receivers_.EndPauses(fiber.now());
      const auto next = resumed_bytes_ < kBytesInFlightMax / 2 ? receivers_.Resume() : std::nullopt;
      if (!next) {
        changed_.WakeAll();
        changed_.Wait(fiber, next_end);
        continue;
      }
      while (!CatchDutyFailure(fiber, leader_, [&] { return Restart(fiber, *next); }).ok()) {
        fiber.SleepFor(kCourierPause);
      }
    }
  }

  absl::Status Restart(Fiber& fiber, const Receivers::Resumed& resumed) {
    ASSIGN_OR_RETURN(const auto view, leader_.View());
    if (const auto row = Rows(fiber, *view).Get(kQueuedMessages + Pack(resumed.position))) {
      Start(resumed.position, StoredMessage::Decode(*row), resumed.key);
    } else {
      receivers_.Release(resumed.key);  // an earlier leader's outcome has arrived
    }
    return absl::OkStatus();
  }

  void Start(uint64_t position, StoredMessage message, std::optional<Receivers::Key> place) {
    const size_t bytes = std::max(message.bytes.size(), kDeliveryBytesMin);
    bytes_in_flight_ += bytes;
    if (place) {
      resumed_bytes_ += bytes;
    } else {
      CHECK_LT(slots_taken_, kDeliveriesMax());
      ++slots_taken_;
    }
    fibers_.Spawn("outbox.deliver",
                  [this, position, place, bytes, message = std::move(message)](Fiber& own) {
                    Deliver(own, position, message, place);
                    bytes_in_flight_ -= bytes;
                    if (place) resumed_bytes_ -= bytes;
                    CHECK_LE(resumed_bytes_ + slots_taken_ * kDeliveryBytesMin, bytes_in_flight_);
                    changed_.WakeAll();
                  });
  }

  void Deliver(Fiber& fiber, uint64_t position, const StoredMessage& message,
               std::optional<Receivers::Key> place) {
    CallKeys keys(history_.KeyOf(message.id), message.notes.calls);
    DeliveryAttempt attempt(
        receivers_, recorder_, message.id, position, place,
        {pool_, message.notes.has_call_keys ? &keys : nullptr, MayRepeat(message)});
    absl::StatusOr<std::string> answer =
        absl::DeadlineExceededError("the handler did not return in time");
    fiber::Scope handler(fiber.scheduler());
    handler.Spawn("outbox.handler", [&](Fiber& own) {
      answer = CallHandler(own, message, attempt);
      if (!keys.doubt().ok()) answer = keys.doubt();
      if (!answer.ok()) attempt.PauseAsAsked(own.now());
      attempt.ended().Set();
    });
    bool has_slot = !place;
    const auto deadline = [&, begun = fiber.now()] { return attempt.Deadline(begun, fiber.now()); };
    while (fiber.now() < deadline() &&
           !attempt.ended().Wait(fiber, has_slot ? fiber.now() + kSlowPost : deadline())) {
      if (attempt.has_posted() && std::exchange(has_slot, false)) FreeSlot();
    }
    handler.Cancel();
    attempt.ReleasePlaces();
    if (attempt.waits_for()) {
      receivers_.AddWaiting(*attempt.waits_for(), position);
    } else {
      if (!answer.ok()) Warn(fiber.now(), message, answer.status());
      Report report = ReportOf(position, message, std::move(answer), attempt.pause());
      // Also after a success, because the handler of the answer may fail.
      report.outcome.calls = keys.Records();
      report.needs_new_format |= !report.outcome.calls.empty();
      outcomes_.Push(fiber, std::move(report));
    }
    if (has_slot) FreeSlot();
  }

  // With a single attempt, the program leaves each repeat to its operator.
  bool MayRepeat(const StoredMessage& message) const {
    const auto* handler = handlers_.Find(Handlers::Kind::kOutbox, message.outbox);
    return handler != nullptr && handler->attempts_max != 1;
  }

  void FreeSlot() {
    CHECK_GT(slots_taken_, 0u);
    --slots_taken_;
    changed_.WakeAll();
  }

  Report ReportOf(uint64_t position, const StoredMessage& message,
                  absl::StatusOr<std::string> answer, Duration pause) const {
    const auto* handler = handlers_.Find(Handlers::Kind::kOutbox, message.outbox);
    const uint64_t attempts_max = handler != nullptr ? handler->attempts_max : 0;
    // No older program can have such an outbox.
    const bool is_new =
        history_.has_begun() || attempts_max > 0 || (handler != nullptr && handler->run);
    if (answer.ok())
      return {{position, Outcome::Verdict::kDelivered, 0, *std::move(answer)}, is_new};
    return {{position, VerdictOfFailure(message, attempts_max), pause.count(),
             std::string(answer.status().message().substr(0, kErrorBytesMax))},
            is_new};
  }

  absl::StatusOr<std::string> CallHandler(Fiber& fiber, const StoredMessage& message,
                                          PostGate& gate) {
    const auto* handler = handlers_.Find(Handlers::Kind::kOutbox, message.outbox);
    if (handler == nullptr) return absl::UnimplementedError("this program has no handler for it");
    Delivery delivery{message.id, history_.FencingToken(leader_.term()), message.failures, fiber,
                      leader_.environment()};
    delivery.key = history_.KeyOf(message.id);
    delivery.gate = &gate;
    delivery.slot = slot_;
    absl::StatusOr<std::string> answer;
    const auto thrown = replica::ExceptionOf([&] {
      const absl::Status ran = machine::RunGuarded(
          fiber, leader_, {"the outbox", message.outbox, message.bytes},
          [&] { answer = handler->deliver(handlers_.service(), delivery, message.bytes); });
      if (!ran.ok()) answer = ran;
    });
    if (thrown) {
      // For simulations, in which an exception is a bug also if the next attempt succeeds.
      leader_.environment().trace.Emit(
          runtime::TraceLevel::kDebug, "outbox.threw",
          {{"error", absl::StrCat("the handler of the outbox ", Quoted(message.outbox), " threw ",
                                  *thrown)}});
      return absl::InternalError(*thrown);
    }
    if (!answer.ok()) return answer;
    if (answer->size() > kAnswerBytesMax) return absl::OutOfRangeError("the answer exceeds 1 MiB");
    // As after a leader change, the receiver gets the message twice.
    const bool may_repeat = message.failures == 0 && MayRepeat(message);
    if (may_repeat && leader_.environment().fault_points.Fire("outbox.lost_outcome"))
      return absl::UnavailableError("the outcome was lost");
    return answer;
  }

  void Warn(MonoTime now, const StoredMessage& message, const absl::Status& error) {
    if (now < next_warning_) return;
    next_warning_ = now + kWarningInterval;
    leader_.environment().trace.Emit(runtime::TraceLevel::kWarning, "outbox.failed",
                                     {{"outbox", message.outbox},
                                      {"id", message.id},
                                      {"failures", message.failures + 1},
                                      {"error", error.message().substr(0, kErrorBytesMax)}});
  }

  machine::LeaderContext& leader_;
  const Handlers handlers_;
  const std::string outbox_;
  const uint32_t slot_;
  const std::shared_ptr<edge::OutsidePool> pool_;
  CallRecorder& recorder_;
  fiber::Queue<Report>& outcomes_;
  Receivers receivers_;
  OutboxHistory history_;   // of all messages read so far
  uint64_t last_read_ = 0;  // a position in the queue
  size_t rows_read_ = 0;
  size_t slots_taken_ = 0;
  size_t bytes_in_flight_ = 0;
  size_t resumed_bytes_ = 0;  // of those
  MonoTime next_warning_;
  fiber::WaitQueue changed_;
  fiber::Scope fibers_;
};

}  // namespace

void RunCourier(Fiber& fiber, machine::LeaderContext& leader, Handlers handlers, uint32_t slot,
                ShardPools* pools) {
  // An older state would have messages that were delivered long ago.
  while (!leader.CatchUp(fiber, fiber.now() + kReportTimeout).ok()) fiber.SleepFor(kReportPause);
  fiber::Queue<Report> reports(kUnreportedMax());
  runtime::Environment& environment = leader.environment();
  const auto pool = pools != nullptr ? pools->Of(environment)
                                     : std::make_shared<edge::OutsidePool>(environment.scheduler);
  CallRecorder recorder(leader);
  std::list<Courier> couriers;
  for (const auto& [outbox, versions] : handlers.all(Handlers::Kind::kOutbox)) {
    couriers.emplace_back(leader, handlers, outbox, slot, pool, recorder, reports);
  }
  for (;;) {
    std::vector<Outcome> outcomes;
    bool is_new = false;
    size_t bytes = 0;
    for (std::optional<Report> next = reports.Pop(fiber); next;
         next = bytes < kReportBytes() ? reports.TryPop() : std::nullopt) {
      is_new |= next->needs_new_format;
      bytes += next->outcome.text.size() + BytesOfCalls(next->outcome.calls);
      outcomes.push_back(std::move(next->outcome));
    }
    const std::string command =
        is_new ? internal::EncodeRequest(kOutcomesCommand, Encoded(outcomes))
               : internal::EncodeRequest(kDeliveredCommand, EncodeDelivered(outcomes));
    ProposeReport(fiber, leader, command);
  }
}

}  // namespace lockstep::service
