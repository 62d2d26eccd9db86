#include "framework/service/outbox.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"

namespace lockstep::service {
namespace {

// Replicas must agree on these.
constexpr Duration kFirstBackoff = Milliseconds(100);
constexpr Duration kLongestBackoff = Seconds(60);
constexpr size_t kOutcomeBytes = 16;  // a position, and whether its message was delivered

constexpr limits::Tunable<size_t> kDeliveriesMax{"outbox.deliveries", 16, 1, 3};
constexpr limits::Tunable<size_t> kUnreportedMax{"outbox.unreported", 256, 1, 4};
constexpr Duration kDeliveryTimeout = Seconds(60);
constexpr Duration kReportTimeout = Seconds(5);
constexpr Duration kCourierPause = Milliseconds(5);
constexpr Duration kWarningInterval = Seconds(1);

struct StoredMessage {
  static StoredMessage Decode(std::string_view row) {
    StoredMessage message;
    Unpack(row, message.id, message.failures, message.outbox, message.bytes);
    return message;
  }
  std::string Encode() const { return Pack(id, failures, outbox, bytes); }

  uint64_t id = 0;
  uint64_t failures = 0;
  std::string outbox;
  std::string bytes;
};

uint64_t TakePosition(Rows& rows) {
  const uint64_t position = rows.GetNumber(kLastMessageKey) + 1;
  rows.Set(kLastMessageKey, Pack(position));
  return position;
}

class Courier final {
 public:
  Courier(machine::LeaderContext& leader, Handlers handlers)
      : leader_(leader), handlers_(handlers), fibers_(leader.environment().scheduler) {
    fibers_.Spawn("outbox.report", [this](Fiber& fiber) { Report(fiber); });
  }

  // Starts deliveries, or waits for the state to change. Returns whether it started any.
  absl::StatusOr<bool> Step(Fiber& fiber) {
    while (deliveries_ == kDeliveriesMax()) delivered_.Wait(fiber);
    const uint64_t seen_index = leader_.applied_index();
    ASSIGN_OR_RETURN(const std::vector<machine::Row> queued, ReadNext(fiber));
    if (queued.empty()) leader_.AwaitApplied(fiber, seen_index + 1, kNoDeadline);
    for (const machine::Row& row : queued) {
      Unpack(row.key.substr(1), started_);
      ++deliveries_;
      fibers_.Spawn("outbox.deliver", [this, position = started_,
                                       message = StoredMessage::Decode(row.value)](Fiber& own) {
        outcomes_.Push(own, Pack(position, Deliver(own, message)));
        --deliveries_;
        delivered_.WakeOne();
      });
    }
    return !queued.empty();
  }

 private:
  absl::StatusOr<std::vector<machine::Row>> ReadNext(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto view, leader_.View());
    const Rows rows(fiber, *view);
    const uint64_t last = rows.GetNumber(kLastMessageKey);
    if (last <= started_) return std::vector<machine::Row>();
    auto queued = rows.Scan({.prefix = kQueuedMessages,
                             .from = kQueuedMessages + Pack(started_ + 1),
                             .limit = kDeliveriesMax() - deliveries_});
    if (queued.empty()) started_ = last;
    return queued;
  }

  bool Deliver(Fiber& fiber, const StoredMessage& message) {
    absl::Status status = absl::DeadlineExceededError("the handler did not return in time");
    fiber::Event done;
    fiber::Scope attempt(fiber.scheduler());
    attempt.Spawn("outbox.handler", [&](Fiber& own) {
      status = CallHandler(own, message);
      done.Set();
    });
    done.Wait(fiber, fiber.now() + kDeliveryTimeout);
    if (!status.ok() && fiber.now() >= next_warning_) {
      next_warning_ = fiber.now() + kWarningInterval;
      leader_.environment().trace.Emit(runtime::TraceLevel::kWarning, "outbox.failed",
                                       {{"outbox", message.outbox},
                                        {"id", message.id},
                                        {"failures", message.failures + 1},
                                        {"error", status.message()}});
    }
    return status.ok();
  }

  absl::Status CallHandler(Fiber& fiber, const StoredMessage& message) {
    const auto* handler = handlers_.Find(Handlers::Kind::kOutbox, message.outbox);
    if (handler == nullptr) return absl::UnimplementedError("this program has no handler for it");
    Delivery delivery{message.id, leader_.term(), message.failures, fiber, leader_.environment()};
    try {
      return handler->deliver(handlers_.service(), delivery, message.bytes);
    } catch (const std::exception& error) {
      return absl::InternalError(error.what());
    }
  }

  void Report(Fiber& fiber) {
    while (const std::optional<std::string> first = outcomes_.Pop(fiber)) {
      std::string command = internal::EncodeRequest(kDeliveredCommand, *first);
      while (const std::optional<std::string> next = outcomes_.TryPop()) command += *next;
      while (!leader_.Propose(fiber, command, fiber.now() + kReportTimeout).ok()) {
        fiber.SleepFor(kFirstBackoff);
      }
    }
  }

  machine::LeaderContext& leader_;
  const Handlers handlers_;
  uint64_t started_ = 0;  // the last position whose delivery has begun
  size_t deliveries_ = 0;
  MonoTime next_warning_;
  fiber::WaitQueue delivered_;
  fiber::Queue<std::string> outcomes_{kUnreportedMax()};
  fiber::Scope fibers_;
};

}  // namespace

uint64_t QueueMessage(Rows& rows, std::string_view outbox, std::string_view message) {
  const uint64_t id = TakePosition(rows);
  rows.Set(kQueuedMessages + Pack(id),
           StoredMessage{id, 0, std::string(outbox), std::string(message)}.Encode());
  return id;
}

void RequeueMessage(Rows& rows, const std::string& timer_key) {
  std::optional<std::string> row = rows.Get(kPausedMessages + timer_key);
  CHECK(row.has_value()) << "a redelivery timer without its message";
  rows.Set(kPausedMessages + timer_key, std::nullopt);
  rows.Set(kQueuedMessages + Pack(TakePosition(rows)), std::move(row));
}

void ApplyDelivered(Rows& rows, std::string_view outcomes, uint64_t index) {
  for (; !outcomes.empty(); outcomes.remove_prefix(kOutcomeBytes)) {
    uint64_t position = 0;
    bool is_delivered = false;
    Unpack(outcomes.substr(0, kOutcomeBytes), position, is_delivered);
    const std::string key = kQueuedMessages + Pack(position);
    const std::optional<std::string> failed = is_delivered ? std::nullopt : rows.Get(key);
    rows.Set(key, std::nullopt);
    if (!failed) continue;
    StoredMessage message = StoredMessage::Decode(*failed);
    const Duration backoff = kFirstBackoff * (1 << std::min<uint64_t>(message.failures++, 16));
    rows.Set(kPausedMessages + Pack(message.id), message.Encode());
    StoreTimer(rows, {kRedeliveryTimer, Pack(message.id)}, std::min(backoff, kLongestBackoff),
               index);
  }
}

void RunCourier(Fiber& fiber, machine::LeaderContext& leader, Handlers handlers) {
  // An older state would have messages that were delivered long ago.
  while (!leader.CatchUp(fiber, fiber.now() + kReportTimeout).ok()) fiber.SleepFor(kFirstBackoff);
  Courier courier(leader, handlers);
  for (;;) {
    const auto has_started = CatchStoreFailure([&] { return courier.Step(fiber); });
    if (!has_started.value_or(false)) fiber.SleepFor(kCourierPause);
  }
}

}  // namespace lockstep::service
