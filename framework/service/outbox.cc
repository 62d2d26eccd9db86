#include "framework/service/outbox.h"

#include <algorithm>
#include <utility>

#include "framework/base/marks.h"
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

uint64_t TakePosition(Rows& rows, uint64_t offset = 0) {
  const uint64_t position = std::max(rows.GetNumber(kLastMessageKey), offset) + 1;
  rows.Set(kLastMessageKey, Pack(position));
  return position;
}

void Enqueue(Rows& rows, std::string row) {
  rows.Set(kQueuedMessages + Pack(TakePosition(rows)), std::move(row));
}

void ReleaseSuccessor(Rows& rows, const StoredMessage& ended) {
  if (!ended.notes.order_key) return;
  const std::string line = Pack(ended.outbox, *ended.notes.order_key);
  const std::string prefix = kOrderedMessages + line;
  auto next = rows.Scan({.prefix = prefix, .from = prefix + Pack(ended.id + 1), .limit = 1});
  if (next.empty()) return rows.Set(kOrderKeys + line, std::nullopt);
  marks::Reach({"outbox.successor_released"});
  rows.Set(next.front().key, std::nullopt);
  Enqueue(rows, std::move(next.front().value));
}

// A shorter list is from an earlier proposal, which has arrived late.
void RememberCalls(StoredMessage::Notes& notes, const std::vector<CallRecord>& calls) {
  if (notes.has_call_keys && calls.size() >= notes.calls.size()) notes.calls = calls;
}

}  // namespace

StoredMessage StoredMessage::Decode(std::string_view row) {
  StoredMessage message;
  Unpack(row.substr(0, 2 * sizeof(uint64_t)), message.id, message.failures);
  row.remove_prefix(2 * sizeof(uint64_t));
  for (std::string* const field : {&message.outbox, &message.bytes}) {
    std::optional<std::string> taken = internal::TakeEscaped(row);
    if (!taken) ThrowMalformed();
    *field = *std::move(taken);
  }
  message.notes = Decoded<Notes>(row);
  return message;
}

uint64_t QueueMessage(Rows& rows, uint64_t id_offset, std::string_view outbox,
                      std::string_view message, StoredMessage::Notes notes) {
  const uint64_t id = TakePosition(rows, id_offset);
  NoteMessageHistory(rows, id);
  const StoredMessage stored{id, 0, std::string(outbox), std::string(message), std::move(notes)};
  std::string range = kQueuedMessages;
  if (stored.notes.order_key) {
    const std::string line = Pack(stored.outbox, *stored.notes.order_key);
    if (rows.Get(kOrderKeys + line)) {
      range = kOrderedMessages + line;
    } else {
      rows.Set(kOrderKeys + line, "");
    }
  }
  rows.Set(range + Pack(id), stored.Encode());
  return id;
}

void RequeueMessage(Rows& rows, const std::string& timer_key) {
  std::optional<std::string> row = rows.Get(kPausedMessages + timer_key);
  if (!row) ThrowMalformed();  // a redelivery timer without its message
  marks::Reach({"outbox.retried"});
  rows.Set(kPausedMessages + timer_key, std::nullopt);
  Enqueue(rows, *std::move(row));
}

void AddDeadLetter(Rows& rows, std::string inbox, std::string bytes, std::string error) {
  const StoredMessage message{TakePosition(rows),
                              1,
                              std::move(inbox),
                              std::move(bytes),
                              {.error = std::move(error), .is_of_inbox = true}};
  rows.Set(kDeadLetters + Pack(message.id), message.Encode());
}

std::string EncodeDelivered(const std::vector<Outcome>& outcomes) {
  std::string message;
  for (const Outcome& one : outcomes) {
    message +=
        Pack(one.position, one.verdict == Outcome::Verdict::kDelivered ? kDeliveredVerdict : 0);
  }
  return message;
}

std::vector<Outcome> DecodeDelivered(std::string_view message) {
  std::vector<Outcome> outcomes;
  for (; !message.empty(); message.remove_prefix(kOutcomeBytes)) {
    Outcome& outcome = outcomes.emplace_back();
    uint64_t verdict = 0;
    Unpack(message.substr(0, kOutcomeBytes), outcome.position, verdict);
    if (verdict == kDeliveredVerdict) outcome.verdict = Outcome::Verdict::kDelivered;
    outcome.pause_ns = static_cast<int64_t>(verdict);
  }
  return outcomes;
}

void ApplyOutcome(Rows& rows, const Outcome& outcome, uint64_t index, Settle settle) {
  const std::string key = kQueuedMessages + Pack(outcome.position);
  const std::optional<std::string> row = rows.Get(key);
  rows.Set(key, std::nullopt);
  if (!row) return;
  StoredMessage message = StoredMessage::Decode(*row);
  std::optional<std::string> error = outcome.text;
  if (outcome.verdict == Outcome::Verdict::kDelivered) error = settle(message, outcome.text);
  if (!error) return ReleaseSuccessor(rows, message);

  const Duration backoff = kFirstBackoff * (1 << std::min<uint64_t>(message.failures++, 16));
  message.notes.error = *std::move(error);
  RememberCalls(message.notes, outcome.calls);
  marks::Sometimes(outcome.verdict != Outcome::Verdict::kFailed, {"outbox.dead_letter"});
  if (outcome.verdict != Outcome::Verdict::kFailed)
    return rows.Set(kDeadLetters + Pack(message.id), message.Encode());
  rows.Set(kPausedMessages + Pack(message.id), message.Encode());
  StoreTimer(rows, {kRedeliveryTimer, Pack(message.id)},
             std::max(std::min(backoff, kLongestBackoff), Duration(outcome.pause_ns)), index);
}

std::string ApplyCalls(Rows& rows, const CallsList& attempts) {
  for (const AttemptCalls& attempt : attempts) {
    const std::string key = kQueuedMessages + Pack(attempt.position);
    const std::optional<std::string> row = rows.Get(key);
    if (!row) continue;
    StoredMessage message = StoredMessage::Decode(*row);
    RememberCalls(message.notes, attempt.calls);
    rows.Set(key, message.Encode());
  }
  return {};
}

absl::Status ResolveMessage(Rows& rows, uint64_t id, bool drops, Settle settle) {
  std::string key = kDeadLetters + Pack(id);
  if (!rows.Get(key)) key = kPausedMessages + Pack(id);
  const std::optional<std::string> row = rows.Get(key);
  if (!row) {
    return absl::NotFoundError(
        "it is not a dead letter and does not wait for a retry: it was delivered or dropped, or is "
        "being sent. See `lockstep outbox list`");
  }
  StoredMessage message = StoredMessage::Decode(*row);
  // An inbox handler runs for a retry, and an answer handler for a drop.
  if (drops != message.notes.is_of_inbox) {
    if (const auto error = settle(message, absl::CancelledError("an operator dropped the message")))
      return absl::FailedPreconditionError(*error +
                                           "; the message stays. Correct the program first");
  }
  rows.Set(key, std::nullopt);
  StoreTimer(rows, {kRedeliveryTimer, Pack(id)}, std::nullopt, 0);
  if (drops || message.notes.is_of_inbox) {
    ReleaseSuccessor(rows, message);
  } else {
    message.failures = 0;
    Enqueue(rows, message.Encode());
  }
  return absl::OkStatus();
}

}  // namespace lockstep::service
