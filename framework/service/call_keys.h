// CallKeys: gives each outside call for one message its own idempotency key, in every attempt the
// same.
//
// Counting the calls would not do, because a retry may skip one or take another branch. Nor would
// hashing them, because a body or a signed query may differ between attempts. So a call is known by
// its method and path, and has a place among the calls with those. The message remembers each call
// before it is sent. A later request finds its place by its bytes, else by the names of its fields,
// else by its order. It is refused if the values of its fields contradict that order, or if the
// attempt has left that order.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_CALL_KEYS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_CALL_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/edge/http/http_url.h"
#include "framework/service/call_record.h"

namespace lockstep::service {

// Messages that are queued from this agreed protocol version on have call keys. An older program
// may have made calls for the others, or may yet.
inline constexpr uint32_t kCallKeysVersion = 9;
// Has the Delivery::key in each call for such a message.
inline constexpr char kMessageKeyHeader[] = "Lockstep-Message";

// Lives for one attempt. Invariant: two calls of an attempt get one key only if the second repeats
// a first that has failed.
class CallKeys final {
 public:
  // Later calls are known by their order alone.
  static constexpr size_t kRecordsMax = 64;

  // `earlier` is what Records returned when it was last stored.
  CallKeys(std::string message_key, const std::vector<CallRecord>& earlier);

  const std::string& message_key() const { return message_key_; }
  // The key of a call that changes nothing at its receiver, or nothing for other calls. Whether a
  // handler makes such a call often depends on a cache, so it must not move the keys of the others.
  std::optional<std::string> KeyOfLookup(std::string_view method, const edge::HttpUrl& url,
                                         std::string_view body) const;
  // Returns the number of the call. FAILED_PRECONDITION: the request's key is in doubt, and it must
  // not be sent.
  absl::StatusOr<size_t> Begin(std::string_view method, const edge::HttpUrl& url,
                               std::string_view body);
  // True once after Begin has changed the records, which must be stored before the handler goes on.
  bool TakeChange() { return std::exchange(has_changed_, false); }
  void NoteSuccess(size_t call);
  // The same request is from now on a repeat of this call.
  void NoteFailure(size_t call, bool has_timed_out = false);
  // The first call has a suffix too, because a restore forgets which call came first.
  std::string KeyOf(size_t call) const;
  std::vector<CallRecord> Records() const;
  // Not OK if a receiver may have dropped a call as the repeat of another. Then the attempt has
  // failed, whatever its handler returns.
  const absl::Status& doubt() const { return doubt_; }

 private:
  enum class State { kOfEarlierAttempt, kMade, kFailed };
  struct Call final {
    CallRecord record;
    CallRecord current;  // the request that has the place in this attempt, or else `record`
    State state = State::kOfEarlierAttempt;
    bool is_first_use = false;
    bool has_timed_out = false;
  };
  using Filter = absl::FunctionRef<bool(const Call&)>;

  // These look at the calls to one route, and return nothing if there is no such call.
  std::optional<size_t> FindFirst(uint32_t route, Filter matches) const;
  // Among those that match, the one that follows all that this attempt has made.
  std::optional<size_t> FindNext(uint32_t route, Filter matches) const;
  // The place of `wanted` in an earlier attempt, which another request has taken in this one.
  std::optional<size_t> FindTaken(const CallRecord& wanted) const;
  // A call in front of `place` that has the fields of `wanted`, and that this attempt has not made.
  std::optional<size_t> FindSkipped(const CallRecord& wanted, size_t place) const;
  // An equal call of this attempt. An earlier attempt may have taken `wanted` for its repeat.
  std::optional<size_t> FindRepeatedTwin(const CallRecord& wanted) const;

  absl::StatusOr<size_t> PlaceChanged(const CallRecord& wanted);
  // `place` is where the order alone would put the request; nothing if it would be a new call.
  absl::Status CheckOrder(const CallRecord& wanted, std::optional<size_t> place);
  // Keeps a place for a refused request, and keeps it from taking the key of another call later.
  void RememberUnsent(const CallRecord& wanted);
  // A refused request may or may not have been a call of its own, so `place` may be off by one.
  bool IsOrderLost(const CallRecord& wanted, std::optional<size_t> place) const;
  absl::Status ResolveCollision(size_t place, const CallRecord& wanted);
  size_t Add(const CallRecord& record);
  // These set `doubt_` and return it.
  absl::Status DoubtOrder(size_t place);
  absl::Status DoubtShape(size_t place);
  absl::Status DoubtDisputed(size_t place);

  const std::string message_key_;
  std::vector<Call> calls_;                          // only grows, so each call keeps its key
  std::set<std::pair<uint32_t, uint32_t>> refused_;  // routes and hosts, in this attempt
  bool has_changed_ = false;
  absl::Status doubt_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_CALL_KEYS_H_
