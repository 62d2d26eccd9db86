// Receivers: which hosts and URLs of an outbox are busy or have asked for a pause, and the messages
// that wait for them. A waiting message stays on disk; only its position is here.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_RECEIVERS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_RECEIVERS_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "framework/base/time.h"

namespace lockstep::service {

// Does not suspend.
class Receivers final {
 public:
  struct Key final {
    static Key Of(std::string_view name, size_t places);
    auto operator<=>(const Key&) const = default;

    uint64_t hash = 0;
    size_t places = 0;  // for requests in flight
  };
  struct Resumed final {
    Key key;
    uint64_t position = 0;
  };

  bool HasRoom(Key key) const;
  bool HasWaiting(Key key) const;
  // Takes a place, even if there is no room.
  void Acquire(Key key) { ++states_[key].taken; }
  void Release(Key key);
  // Never shortens a pause.
  void Pause(Key key, MonoTime until);
  void AddWaiting(Key key, uint64_t position);
  // Removes a waiting message whose receiver has room, and acquires its place. Receivers take
  // turns.
  std::optional<Resumed> Resume();
  // Returns when to call it again.
  MonoTime EndPauses(MonoTime now);
  // Of receivers and waiting messages.
  size_t size() const { return states_.size() + waiting_; }

 private:
  struct State final {
    size_t taken = 0;
    std::optional<MonoTime> paused_until;
    std::set<uint64_t> waiting;
  };

  void Update(Key key);

  std::map<Key, State> states_;  // none is idle
  std::set<std::pair<MonoTime, Key>> pauses_;
  std::set<Key> ready_;  // includes all that have room and a waiting message
  Key last_resumed_;
  size_t waiting_ = 0;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_RECEIVERS_H_
