// DeliveryKeys: what a receiver needs of an outbox, also across a restore.
#ifndef LOCKSTEP_CHECKERS_DELIVERY_KEYS_H_
#define LOCKSTEP_CHECKERS_DELIVERY_KEYS_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"

namespace lockstep::checkers {

class DeliveryKeys final {
 public:
  // `message` tells the messages apart.
  void OnAttempt(uint64_t message, const std::string& key, uint64_t fencing_token) {
    if (is_held_) Fail("a held outbox has delivered a message");
    if (keys_.emplace(message, key).first->second != key) Fail("a message has changed its key");
    if (messages_.emplace(key, message).first->second != message) Fail("two messages have one key");
    tokens_[message] = fencing_token;
  }
  // The old cluster may have had many more elections after its backup.
  void OnRestore() {
    constexpr uint64_t kLaterElections = 1000;
    for (const auto& [message, token] : tokens_)
      least_token_ = std::max(least_token_, token + kLaterElections);
  }
  void set_held(bool is_held) { is_held_ = is_held; }
  bool Has(uint64_t message) const { return keys_.contains(message); }

  // `message` is the only one that was queued after a restore, and has been attempted.
  absl::Status CheckRestored(uint64_t message) {
    const std::string& own = keys_.at(message);
    for (const auto& [other, key] : keys_) {
      if (other == message) continue;
      // The old cluster may have counted on after its backup.
      if (WithoutCounter(key) == WithoutCounter(own))
        Fail("the old history could use the key " + own);
      if (tokens_.at(other) > tokens_.at(message)) Fail("a restore has lowered the fencing token");
    }
    if (tokens_.at(message) < least_token_) Fail("the old history could reach the fencing token");
    return status_;
  }

 private:
  static std::string WithoutCounter(const std::string& key) {
    return key.substr(0, key.find_last_not_of("0123456789") + 1);
  }
  void Fail(const std::string& problem) { status_.Update(absl::InternalError(problem)); }

  std::map<uint64_t, std::string> keys_;
  std::map<std::string, uint64_t> messages_;
  std::map<uint64_t, uint64_t> tokens_;  // of the last attempts
  uint64_t least_token_ = 0;
  bool is_held_ = false;
  absl::Status status_;
};

}  // namespace lockstep::checkers

#endif  // LOCKSTEP_CHECKERS_DELIVERY_KEYS_H_
