// Slots and Inbox: a service that is larger than one Raft group. docs/service-slots.md is the
// guide.
#ifndef LOCKSTEP_LOCKSTEP_SLOTS_H_
#define LOCKSTEP_LOCKSTEP_SLOTS_H_

#include <cstdint>
#include <string_view>

#include "lockstep/table.h"

namespace lockstep {

// Declare(lockstep::Slots{16}) spreads a service over that many Raft groups, by the hash of
// Method::key. Each slot has its own rows of every table, and its own timers and outboxes. The main
// group, which is on all members, runs the methods without a key and authentication.
struct Slots final {
  // From 1 to 256. It is fixed when the cluster is created, and a member refuses any other.
  uint32_t count = 16;
  uint32_t replicas = 3;  // of each slot, or one on each member if there are fewer
  // A member that is silent for so long loses its replicas to the others. 0: never.
  Duration dead_after = Seconds(300);
};

// Messages from a handler to the slot of another key, or to the main group if there are no slots.
// After the sender has committed, `void handler(Transaction&, const Message&)` runs there exactly
// once. Messages from one slot to another keep their order. If the handler throws, the message
// becomes a dead letter, and later ones go on.
template <typename Message>
struct Inbox final {
  std::string_view name;  // stored, so it must not change

  void Send(Transaction& transaction, std::string_view key, const Message& message) const {
    transaction.SendToKey(name, internal::kTypeOf<Message>, key, Codec<Message>::Encode(message));
  }
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_SLOTS_H_
