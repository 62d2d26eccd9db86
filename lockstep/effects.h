// Timer and Outbox: work that a command leaves for later. Both are part of the replicated state, so
// they survive crashes, leader changes and a restore. Their names must not change.
#ifndef LOCKSTEP_LOCKSTEP_EFFECTS_H_
#define LOCKSTEP_LOCKSTEP_EFFECTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "framework/runtime/environment.h"
#include "lockstep/table.h"

namespace lockstep {
namespace service {
class PostGate;
}

// When a timer fires.
struct TimerOptions final {
  Duration after{0};
  // A date, in place of `after`. The timer fires once Transaction::time has reached it, so it
  // follows the wall clocks of a majority of the members, also if they are wrong.
  std::optional<WallTime> at{};
  // Above 0, the timer fires again after each such period (10 ms at least), counted from the time
  // when it was due. It fires once for all periods that it has missed.
  Duration every{0};
  // Turns `after` into a date, so that time without a leader counts.
  bool counts_downtime = false;
};

// One timer per key. Its handler runs once, like a command, and never before the delay has elapsed
// on the leaders' monotonic clocks. Wall clocks play no part. Time without a leader does not count,
// and each leader change can add a 16th of the remaining delay (between 0.25 and 10 s).
template <typename Key>
struct Timer final {
  std::string_view name;

  // Replaces the key's timer, if it has one. The delay is clamped to between 0 and 100 years.
  void Set(Transaction& transaction, const Key& key, Duration delay) const {
    transaction.SetTimer(name, Checked(transaction, key), delay);
  }
  void Set(Transaction& transaction, const Key& key, const TimerOptions& options) const {
    transaction.ScheduleTimer(name, Checked(transaction, key), options);
  }
  // Returns `at`, or else `after` as of the leader's last tick, which is up to 10 s old.
  std::optional<TimerOptions> Get(View& view, const Key& key) const {
    TimerOptions options;
    if (!view.GetTimer(name, Codec<Key>::Encode(key), options)) return std::nullopt;
    return options;
  }
  void Cancel(Transaction& transaction, const Key& key) const {
    transaction.SetTimer(name, Codec<Key>::Encode(key), std::nullopt);
  }

 private:
  std::string Checked(Transaction& transaction, const Key& key) const {
    std::string encoded = Codec<Key>::Encode(key);
    transaction.CheckWrite(
        {internal::Storage::kTimer, name, {&internal::kTypeOf<Key>, &internal::kTypeOf<Empty>}},
        encoded, "");
    return encoded;
  }
};

// Messages for the outside world. After the command has committed, the leader calls the outbox's
// handler until it returns OK: at least once, in no fixed order, for 16 messages of each outbox at
// a time. The pause after a failure doubles from 0.1 s to 60 s. A slow Delivery::Post does not
// count towards the 16, so that one receiver does not hold up the others.
template <typename Message>
struct Outbox final {
  std::string_view name;
  // After so many failed attempts, a message becomes a dead letter. It stays stored until an
  // operator runs `lockstep outbox retry` or `lockstep outbox drop`. 0: no limit.
  uint64_t attempts_max = 0;

  // Returns the Delivery::id.
  uint64_t Send(Transaction& transaction, const Message& message) const {
    return transaction.AddMessage(name, Checked(transaction, message));
  }
  // The same, but the message waits until all earlier ones with this key were delivered or dropped.
  // A dead letter holds up its key too.
  uint64_t SendInOrder(Transaction& transaction, std::string_view order_key,
                       const Message& message) const {
    return transaction.AddOrderedMessage(name, order_key, Checked(transaction, message));
  }

 private:
  std::string Checked(Transaction& transaction, const Message& message) const {
    std::string encoded = Codec<Message>::Encode(message);
    transaction.CheckWrite({internal::Storage::kOutbox,
                            name,
                            {&internal::kTypeOf<Empty>, &internal::kTypeOf<Message>}},
                           "", encoded);
    return encoded;
  }
};

// One attempt to deliver a message. The handler runs in a fiber of the node, so it must not block
// the thread. It is unwound after 60 s, or when the node stops leading.
struct Delivery final {
  struct PostOptions {
    std::string content_type = "application/json";
    // An Idempotency-Key, a Content-Type, a Host or a User-Agent here replaces the default. A
    // Content-Length or Transfer-Encoding is ignored.
    std::vector<std::pair<std::string, std::string>> headers{};
    Duration timeout = Seconds(20);
    std::string trusted_pem{};  // the CA certificates, required for https://
    // As HTTPS_PROXY and NO_PROXY, for both schemes. Handlers also run in the simulator, so it is
    // for your main to read those variables.
    std::string proxy{};
    std::string no_proxy{};
  };
  struct Response {
    int status = 0;
    std::string body{};
    std::vector<std::pair<std::string, std::string>> headers{};
  };

  // Sends an HTTP POST with the headers Idempotency-Key and Lockstep-Fencing-Token. Returns OK for
  // a 2xx status, whatever its body. Does not follow redirects. Suspends. If the URL has 16
  // requests in flight, its host 64, or a Retry-After has not elapsed, the handler is unwound in
  // its first Post and called again later. That does not count as a failure.
  //
  // Each call has its own idempotency key: `key` with a suffix, the same in later attempts. A new
  // call first waits for a commit. FAILED_PRECONDITION: its key is in doubt, and it was not sent
  // (docs/service-outbox.md). The receiver may also get a request twice within one attempt, if it
  // closes a kept connection, unless the outbox's attempts_max is 1.
  absl::Status Post(std::string_view url, std::string body, const PostOptions& options) const;
  absl::Status Post(std::string_view url, std::string body) const;
  // As Post, for any method, and returns the response. UNAVAILABLE stands for the statuses that ask
  // for a retry: 408, 429 and 5xx. RESOURCE_EXHAUSTED: the body exceeds 1 MiB.
  absl::StatusOr<Response> Fetch(std::string_view method, std::string_view url, std::string body,
                                 const PostOptions& options) const;
  absl::StatusOr<Response> Fetch(std::string_view method, std::string_view url,
                                 std::string body) const;

  // The same in all attempts, and higher for later messages. Other clusters use the same ids. After
  // a restore, new ids jump as Transaction::index does.
  uint64_t id;
  // Higher for each new leader, also after a restore. A receiver that rejects lower tokens shuts
  // out a deposed leader.
  uint64_t fencing_token;
  // How many failed attempts were recorded. Return OK to give a message up.
  uint64_t failures;
  Fiber& fiber;
  runtime::Environment& environment;
  service::PostGate* gate = nullptr;  // for the framework
  // The stem of idempotency keys. The same in all attempts, also after a restore, and used by no
  // other message of any cluster. Before the members have agreed on protocol version 8, it is `id`.
  // If the handler assigns another value, its calls send that as it is.
  std::string key = std::to_string(id);
  // Above 0 in a service with slots, and then sent as the header Lockstep-Slot. Each slot has its
  // own ids and fencing tokens.
  uint32_t slot = 0;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_EFFECTS_H_
