#include "framework/service/outbox.h"

#include <algorithm>
#include <utility>

#include "framework/service/outbox_history.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"

namespace lockstep::service {
namespace {

// Replicas must agree on these.
constexpr Duration kFirstBackoff = Milliseconds(100);
constexpr Duration kLongestBackoff = Seconds(60);
constexpr size_t kOutcomeBytes = 16;  // a position and a verdict
// Any other verdict is a failure, and the least pause in nanoseconds.
constexpr uint64_t kDeliveredVerdict = 1;

uint64_t TakePosition(Rows& rows) {
  const uint64_t position = rows.GetNumber(kLastMessageKey) + 1;
  rows.Set(kLastMessageKey, Pack(position));
  return position;
}

}  // namespace

uint64_t QueueMessage(Rows& rows, std::string_view outbox, std::string_view message) {
  const uint64_t id = TakePosition(rows);
  NoteMessageHistory(rows, id);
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

std::string EncodeOutcome(uint64_t position, bool is_delivered, Duration pause) {
  if (is_delivered) return Pack(position, kDeliveredVerdict);
  return Pack(position, static_cast<uint64_t>(pause > kFirstBackoff ? pause.count() : 0));
}

void ApplyDelivered(Rows& rows, std::string_view outcomes, uint64_t index) {
  for (; !outcomes.empty(); outcomes.remove_prefix(kOutcomeBytes)) {
    uint64_t position = 0;
    uint64_t verdict = 0;
    Unpack(outcomes.substr(0, kOutcomeBytes), position, verdict);
    const std::string key = kQueuedMessages + Pack(position);
    const std::optional<std::string> failed =
        verdict == kDeliveredVerdict ? std::nullopt : rows.Get(key);
    rows.Set(key, std::nullopt);
    if (!failed) continue;
    StoredMessage message = StoredMessage::Decode(*failed);
    const Duration backoff = kFirstBackoff * (1 << std::min<uint64_t>(message.failures++, 16));
    rows.Set(kPausedMessages + Pack(message.id), message.Encode());
    StoreTimer(rows, {kRedeliveryTimer, Pack(message.id)},
               std::max(std::min(backoff, kLongestBackoff), Duration(verdict)), index);
  }
}

}  // namespace lockstep::service
