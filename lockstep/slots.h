// Slots, SlotKey and Inbox: a service that is larger than one Raft group. docs/service-slots.md is
// the guide.
#ifndef LOCKSTEP_LOCKSTEP_SLOTS_H_
#define LOCKSTEP_LOCKSTEP_SLOTS_H_

#include <cstdint>
#include <string_view>
#include <tuple>
#include <type_traits>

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

// Says in which slot a table's rows belong:
//
//   Declare(lockstep::SlotKey{kSeats, [](const std::string& seat) { return seat; }});
//
// `std::string key_of(const Key&)` returns what Method::key returns for the calls that use the row.
// For a tuple it may take only the first elements, as separate arguments. A handler that gets,
// puts or deletes a row of another slot fails with INTERNAL, and so does a scan whose prefix has
// all those elements. The function must cope with any key, and never change.
template <typename Key, typename Value, typename KeyOf>
struct SlotKey final {
  constexpr SlotKey(Table<Key, Value> placed, KeyOf function) : table(placed), key_of(function) {}

  Table<Key, Value> table;
  KeyOf key_of;
};

namespace internal {

// The tuple of the first elements of Key that KeyOf takes, as a std::type_identity.
template <typename Key, typename KeyOf, typename... First>
constexpr auto FirstElementsFor() {
  if constexpr (std::is_invocable_v<const KeyOf&, const First&...>) {
    return std::type_identity<std::tuple<First...>>();
  } else {
    static_assert(sizeof...(First) < std::tuple_size_v<typename StoredAs<Key>::Tuple>,
                  "the function of a SlotKey takes the table's key, or its first elements");
    return FirstElementsFor<Key, KeyOf, First..., KeyElement<sizeof...(First), Key>>();
  }
}

}  // namespace internal

// Messages from a handler to the slot of another key, or to the main group if there are no slots.
// After the sender has committed, `void handler(Transaction&, const Message&)` runs there exactly
// once. Messages from one slot to another keep their order. If the handler throws, the message
// becomes a dead letter, and later ones go on. To change the type of the messages, use a new name.
template <typename Message>
struct Inbox final {
  std::string_view name;  // stored, so it must not change

  void Send(Transaction& transaction, std::string_view key, const Message& message) const {
    transaction.SendToKey(name, internal::kTypeOf<Message>, key, Codec<Message>::Encode(message));
  }
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_SLOTS_H_
