// UserSpaceMonitor: nobody is refused space that they have, and nobody takes much more than that.
#ifndef LOCKSTEP_WORKLOADS_KV_USER_SPACE_MONITOR_H_
#define LOCKSTEP_WORKLOADS_KV_USER_SPACE_MONITOR_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "checkers/violation.h"

namespace lockstep::kv {

// Knows what was ever written to keys "RIGHT/...", as clients were told. All instants are of one
// RightsLog. A value; nothing here suspends.
class UserSpaceMonitor final {
 public:
  // The most that a key takes, with its value.
  static constexpr int64_t kKeyBytesMax = 1200;

  // 0: users have no limit.
  explicit UserSpaceMonitor(int64_t limit) : limit_(limit) {}

  bool is_on() const { return limit_ > 0; }

  // Somebody is about to put a version of about `bytes` bytes, and is told the value, which no
  // other version has; or to delete the key.
  std::string OnPut(const std::string& key, int64_t bytes, uint64_t began);
  void OnDelete(const std::string& key, uint64_t began);
  enum class End {
    kDone,
    kNothing,     // refused
    kNobodyKnows  // it may still be done, at any time
  };
  // The last one of that key that was about to be written.
  void OnReturned(const std::string& key, uint64_t began, End end, uint64_t now);

  // A user was refused space, in a call that began then. `rights`: all that they may have had.
  std::optional<checkers::Violation> OnRefused(const std::string& user,
                                               const std::vector<std::string>& rights,
                                               uint64_t began) const;

  // What a key that was read counts for: 0 unless somebody was told that it was put.
  int64_t SizeOf(std::string_view key, std::string_view value) const;
  // A user's keys together, at one instant, in a cluster of so many members; `clients` act as that
  // user at the same time.
  std::optional<checkers::Violation> OnHeld(const std::string& user, int64_t bytes, size_t members,
                                            size_t clients) const;

 private:
  static constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

  struct Write final {
    int64_t bytes = 0;  // 0: a deletion
    uint64_t began = 0;
    uint64_t returned = kNever;  // it is done by then
    uint64_t gone = kNever;      // by then another one has surely replaced it
  };
  using Writes = std::map<uint64_t, Write>;  // by when they began

  int64_t MostUnder(const std::string& right, uint64_t since) const;

  int64_t limit_;
  std::map<std::string, Writes, std::less<>> keys_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_USER_SPACE_MONITOR_H_
