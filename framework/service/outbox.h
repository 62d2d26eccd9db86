// The outboxes of a service: one replicated queue, which the leader delivers.
//
// A message whose delivery failed leaves the queue, and a timer puts it back at the end. So it
// blocks no other message, and the leader holds in memory only what it is sending.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "framework/machine/state_machine.h"
#include "framework/service/handlers.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// The name of those timers. No timer of a service can have it.
inline constexpr char kRedeliveryTimer[] = "";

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

// Returns the message's id.
uint64_t QueueMessage(Rows& rows, std::string_view outbox, std::string_view message);
// The handler of kRedeliveryTimer.
void RequeueMessage(Rows& rows, const std::string& timer_key);
// One element of a kDeliveredCommand. A `pause` above 0 needs protocol version 8.
std::string EncodeOutcome(uint64_t position, bool is_delivered, Duration pause);
// Applies a kDeliveredCommand at `index`. A repeat changes nothing.
void ApplyDelivered(Rows& rows, std::string_view outcomes, uint64_t index);
// Delivers messages until it is unwound.
[[noreturn]] void RunCourier(Fiber& fiber, machine::LeaderContext& leader, Handlers handlers);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_OUTBOX_H_
