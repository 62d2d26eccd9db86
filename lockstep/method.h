// Command and Query: the typed methods of a service. Server, client and test share them.
//
//   constexpr lockstep::Command<AddRequest, Total> kAdd{"counter.Counter/Add"};
//
// A name of the form "package.Service/Method" refers to an rpc of a .proto file, and makes the
// method callable by gRPC and JSON. A method with a name like "add" is callable by Client only.
#ifndef LOCKSTEP_LOCKSTEP_METHOD_H_
#define LOCKSTEP_LOCKSTEP_METHOD_H_

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "lockstep/codec.h"
#include "lockstep/stream_cursor.h"

namespace lockstep {
namespace internal {

std::string EncodeRequest(std::string_view method, std::string_view message);
// The response's bytes within `result`, or the handler's error.
absl::StatusOr<std::string_view> DecodeResult(std::string_view result);
// A command of the log as its client sent it.
std::string_view WithoutPrincipal(std::string_view command);

}  // namespace internal

// Whether a handler gave this result after View::WaitFor. Such a run changed nothing.
bool IsWaitingResult(std::string_view result);

// A call as the bytes that the state machine gets.
template <typename Response>
struct Request final {
  bool is_query = false;
  std::string bytes;
  std::optional<std::string> key{};  // of Method::key

  // Turns the state machine's result into the handler's response or error.
  static absl::StatusOr<Response> Decode(std::string_view result) {
    const absl::StatusOr<std::string_view> message = internal::DecodeResult(result);
    if (!message.ok()) return message.status();
    std::optional<Response> response = Codec<Response>::Decode(*message);
    if (!response) return absl::InternalError("the response does not have the method's type");
    return *std::move(response);
  }
};

template <typename Input, typename Response, bool kIsQuery>
struct Method final {
  std::string_view name;  // stored in the log, so it must not change
  // In a service with slots (slots.h), the call runs in the slot of this key. Without a function,
  // it runs in the main group. The function must cope with any request, because a member tries it
  // on synthetic ones; it may throw. It must never change: the member then refuses to start.
  std::string (*key)(const Input&) = nullptr;

  Request<Response> operator()(const Input& input = {}) const {
    return {kIsQuery, internal::EncodeRequest(name, Codec<Input>::Encode(input)),
            key != nullptr ? std::optional(key(input)) : std::nullopt};
  }
  // The reverse, for models in tests. Returns nothing if `bytes` are not a call of this method.
  std::optional<Input> Parse(std::string_view bytes) const {
    const std::string head = internal::EncodeRequest(name, "");
    bytes = internal::WithoutPrincipal(bytes);
    if (!bytes.starts_with(head)) return std::nullopt;
    return Codec<Input>::Decode(bytes.substr(head.size()));
  }
};

// Goes through the log and may change the state.
template <typename Input, typename Response>
using Command = Method<Input, Response, false>;
// A linearizable read on one replica.
template <typename Input, typename Response>
using Query = Method<Input, Response, true>;
// A query that the framework repeats. Both types have a field `cursor`, and each run gets the
// cursor of the last message before it. The handler returns the messages after its request's
// cursor. If there are none, it calls View::WaitFor; otherwise the stream ends. A client resumes at
// any member by sending the last cursor that it has seen.
//
// A restore discards messages, and later ones get their cursors. So a restored cluster marks the
// strings and integers in a cursor, and refuses those without its mark, unless they are empty or 0,
// with OUT_OF_RANGE. The handler never sees the mark. Other methods that share these cursors use
// View::StreamCursor and View::PlainCursor. Use only strings and 64 bits: where a mark has no room,
// the stream fails with FAILED_PRECONDITION after a restore.
template <typename Input, typename Message>
using ServerStream = Query<Input, std::vector<Message>>;

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_METHOD_H_
