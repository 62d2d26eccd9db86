// Client: calls a service, with failover. A command is carried out once, however often the client
// has to send it.
//
//   lockstep::Client client({.endpoints = {"10.0.0.1:7001", "10.0.0.2:7001"}});
//   absl::StatusOr<Total> total = client.Call(kAdd(request));
#ifndef LOCKSTEP_LOCKSTEP_CLIENT_H_
#define LOCKSTEP_LOCKSTEP_CLIENT_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/runtime/environment.h"
#include "lockstep/method.h"  // IWYU pragma: export

namespace lockstep {

struct CallOptions final {
  std::optional<Duration> timeout{};  // replaces Client::Options::timeout
  // For commands: a later call with the same key gets the first call's answer, also from another
  // process. Up to 256 printable ASCII characters.
  std::string idempotency_key{};
  // For queries: the answer may be this old, which saves a round trip to the leader.
  Duration max_staleness{0};
};

// After DEADLINE_EXCEEDED or UNAVAILABLE, a command may or may not take effect, but at most once.
// Bad options make every call fail with INVALID_ARGUMENT. The client must outlive its calls.
class Client final {
 public:
  struct Options {
    // PEM files, read once. Without `ca_file`, the system's CAs are trusted.
    struct Tls {
      std::string ca_file{};
      std::string cert_file{};
      std::string key_file{};
    };

    // "HOST:PORT" or "http[s]://HOST:PORT", or several with commas. Any member will do.
    std::vector<std::string> endpoints{};
    Duration timeout = Seconds(10);  // of a call with all its attempts
    // The client tries the next node if one is silent or has no quorum for about this long.
    Duration failover_after = Seconds(1);
    std::string token{};  // sent as "authorization: Bearer TOKEN"
    Tls tls{};            // a file here, or an https:// endpoint, turns TLS on
    // The client asks for the members' advertised URLs every 30 s. It sends a call with a key to
    // the leader of its slot, and tries the other members after `endpoints`.
    bool discovers_members = true;
  };

  // For ordinary threads, any number at a time. The client starts threads of its own.
  explicit Client(Options options);
  // For the fibers of `environment`, in a simulation or inside a node.
  Client(runtime::Environment& environment, Options options);
  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;
  ~Client();

  // These block. REQUIRES: the first constructor.
  template <typename Response>
  absl::StatusOr<Response> Call(const Request<Response>& request, const CallOptions& options = {}) {
    return Decode<Response>(Send(nullptr, request.is_query, request.bytes, options, request.key));
  }
  // Passes the stream's messages to `bool on_message(const Message&)`, each once and across
  // failovers. Returns OK when the stream ends or `on_message` returns false. Otherwise it returns
  // the handler's error, or that of the third call in a row that found no quorum.
  template <typename Input, typename Message, typename Function>
  absl::Status Subscribe(ServerStream<Input, Message> stream, Input request, Function on_message) {
    return Follow(nullptr, stream, std::move(request), on_message);
  }
  // For a plain state machine: the bytes that Apply or Query gets and returns.
  absl::StatusOr<std::string> Propose(std::string_view command, const CallOptions& options = {}) {
    return Send(nullptr, false, command, options);
  }
  absl::StatusOr<std::string> Query(std::string_view request, const CallOptions& options = {}) {
    return Send(nullptr, true, request, options);
  }

  // These suspend. REQUIRES: the second constructor.
  template <typename Response>
  absl::StatusOr<Response> Call(Fiber& fiber, const Request<Response>& request,
                                const CallOptions& options = {}) {
    return Decode<Response>(Send(&fiber, request.is_query, request.bytes, options, request.key));
  }
  template <typename Input, typename Message, typename Function>
  absl::Status Subscribe(Fiber& fiber, ServerStream<Input, Message> stream, Input request,
                         Function on_message) {
    return Follow(&fiber, stream, std::move(request), on_message);
  }
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string_view command,
                                      const CallOptions& options = {}) {
    return Send(&fiber, false, command, options);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const CallOptions& options = {}) {
    return Send(&fiber, true, request, options);
  }

 private:
  struct State;

  template <typename Response>
  static absl::StatusOr<Response> Decode(const absl::StatusOr<std::string>& result) {
    if (!result.ok()) return result.status();
    return Request<Response>::Decode(*result);
  }
  absl::StatusOr<std::string> Send(Fiber* fiber, bool is_query, std::string_view bytes,
                                   const CallOptions& options,
                                   const std::optional<std::string>& key = std::nullopt);
  template <typename Input, typename Message, typename Function>
  absl::Status Follow(Fiber* fiber, ServerStream<Input, Message> stream, Input input,
                      Function& on_message) {
    for (;;) {
      const auto request = stream(input);
      const absl::StatusOr<std::string> result = Poll(fiber, request.bytes, request.key);
      const auto messages = Decode<std::vector<Message>>(result);
      if (!messages.ok()) return messages.status();
      if (messages->empty() && !IsWaitingResult(*result)) return absl::OkStatus();
      for (const Message& message : *messages) {
        internal::ResumeAfter(message, input);
        if (!on_message(message)) return absl::OkStatus();
      }
      if (!messages->empty() && stream(input).bytes == request.bytes)
        return absl::InternalError("the stream's handler did not advance the cursor");
    }
  }
  absl::StatusOr<std::string> Poll(Fiber* fiber, std::string_view bytes,
                                   const std::optional<std::string>& key);

  std::unique_ptr<State> state_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_CLIENT_H_
