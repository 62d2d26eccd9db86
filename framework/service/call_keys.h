// CallKeys: gives each outside call for one message its own idempotency key, in every attempt the
// same.
//
// Counting the calls would not do, because a retry may skip one or take another branch. Nor would
// hashing them, because a body or a signed query may differ between attempts. So a call is known by
// its method and path, and by its place among the calls with those. The message remembers its
// calls, and one that comes again unchanged finds its place in any order.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_CALL_KEYS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_CALL_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/edge/http/http_url.h"

namespace lockstep::service {

// Messages that are queued from this agreed protocol version on have call keys. An older program
// may have made calls for the others, or may yet.
inline constexpr uint32_t kCallKeysVersion = 9;
// Has the Delivery::key in each call for such a message.
inline constexpr char kMessageKeyHeader[] = "Lockstep-Message";

// Checksums, which are stored with the message (docs/formats.md).
struct CallRecord final {
  uint32_t route = 0;    // of the method and the path
  uint64_t request = 0;  // of the whole URL and the body
};

// Lives for one attempt. Invariant: two calls of an attempt get one key only if the second repeats
// a first that has failed.
class CallKeys final {
 public:
  // Later calls are known by their order alone.
  static constexpr size_t kRecordsMax = 64;

  // `earlier` is what Records returned after the last attempt that was recorded.
  CallKeys(std::string message_key, const std::vector<CallRecord>& earlier);

  const std::string& message_key() const { return message_key_; }
  // The key of a call that changes nothing at its receiver, or nothing for other calls. Whether a
  // handler makes such a call often depends on a cache, so it must not move the keys of the others.
  std::optional<std::string> KeyOfLookup(std::string_view method, const edge::HttpUrl& url,
                                         std::string_view body) const;
  // Returns the number of the call. FAILED_PRECONDITION: the request may repeat one that has
  // another key, and must not be sent.
  absl::StatusOr<size_t> Begin(std::string_view method, const edge::HttpUrl& url,
                               std::string_view body);
  // The same request is from now on a repeat of this call.
  void NoteFailure(size_t call, bool has_timed_out = false);
  // The first call has a suffix too, because a new leader may begin with another, such as a login.
  std::string KeyOf(size_t call) const;
  std::vector<CallRecord> Records() const;

 private:
  enum class State { kOfEarlierAttempt, kMade, kFailed };
  struct Call final {
    CallRecord record;
    State state = State::kOfEarlierAttempt;
    // Of an earlier attempt, if another request has taken its place in this one.
    std::optional<uint64_t> displaced{};
    std::string host{};
    bool has_timed_out = false;
  };

  // calls_.size() for a new call.
  size_t Find(const CallRecord& wanted) const;

  const std::string message_key_;
  std::vector<Call> calls_;  // only grows, so each call keeps its key
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_CALL_KEYS_H_
