// The outboxes of a service: one replicated queue, which the leader delivers.
//
// A message whose delivery failed leaves the queue, and a timer puts it back at the end. So it
// blocks no other message, and the leader holds in memory only what it is sending. Of the messages
// with one order key, only the oldest is in the queue.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/machine/state_machine.h"
#include "framework/service/call_keys.h"
#include "framework/service/handlers.h"
#include "framework/service/rows.h"

namespace lockstep::service {

class ShardPools;

// The name of those timers. No timer of a service can have it.
inline constexpr char kRedeliveryTimer[] = "";

struct StoredMessage {
  // Programs before protocol version 8 know none of it.
  struct Notes {
    std::optional<std::string> order_key{};
    std::string error{};  // of the last attempt
    bool is_of_inbox = false;
    // The message was queued under kCallKeysVersion. All calls for an older one share its key.
    bool has_call_keys = false;
    std::vector<CallRecord> calls{};  // of its attempts so far
  };

  static StoredMessage Decode(std::string_view row);
  std::string Encode() const { return Pack(id, failures, outbox, bytes) + Encoded(notes); }

  uint64_t id = 0;
  uint64_t failures = 0;
  std::string outbox;
  std::string bytes;
  Notes notes{};
};

// Of one attempt.
struct Outcome final {
  enum class Verdict : uint8_t { kFailed, kDelivered, kGivenUp };

  uint64_t position = 0;
  Verdict verdict = Verdict::kFailed;
  int64_t pause_ns = 0;             // the least, after a failure
  std::string text{};               // the answer or the error
  std::vector<CallRecord> calls{};  // only for a message with call keys
};

// The calls that a running attempt has made or is about to make.
struct AttemptCalls final {
  uint64_t position = 0;
  std::vector<CallRecord> calls{};
};
// Of a kCallsCommand.
using CallsList = std::vector<AttemptCalls>;

inline Outcome::Verdict VerdictOfFailure(const StoredMessage& message, uint64_t attempts_max) {
  const bool gives_up = attempts_max > 0 && message.failures + 1 >= attempts_max;
  return gives_up ? Outcome::Verdict::kGivenUp : Outcome::Verdict::kFailed;
}

// Returns the message's id, which is above `id_offset`.
uint64_t QueueMessage(Rows& rows, uint64_t id_offset, std::string_view outbox,
                      std::string_view message, StoredMessage::Notes notes);
// The handler of kRedeliveryTimer.
void RequeueMessage(Rows& rows, const std::string& timer_key);
// For a message whose inbox handler has failed.
void AddDeadLetter(Rows& rows, std::string inbox, std::string bytes, std::string error);

// A kDeliveredCommand, which older programs read too, has no texts and no kGivenUp.
std::string EncodeDelivered(const std::vector<Outcome>& outcomes);
std::vector<Outcome> DecodeDelivered(std::string_view message);

// Runs the message's answer handler or inbox handler, if it has one, and returns its error.
using Settle = absl::FunctionRef<std::optional<std::string>(const StoredMessage&,
                                                            const absl::StatusOr<std::string>&)>;
// A repeat changes nothing.
void ApplyOutcome(Rows& rows, const Outcome& outcome, uint64_t index, Settle settle);
// Returns the result of the kCallsCommand, which is empty.
std::string ApplyCalls(Rows& rows, const CallsList& attempts);
// For an operator: retries or drops a dead letter, or a message that pauses after a failure.
absl::Status ResolveMessage(Rows& rows, uint64_t id, bool drops, Settle settle);

// Delivers messages until it is unwound. `pools` may be null.
[[noreturn]] void RunCourier(Fiber& fiber, machine::LeaderContext& leader, Handlers handlers,
                             uint32_t slot, ShardPools* pools);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_H_
