// Command and Query: the typed methods of a service. Server, client and test share them.
//
//   constexpr lockstep::Command<AddRequest, Total> kAdd{"counter.Counter/Add"};
//
// A name of the form "package.Service/Method" refers to an rpc of a .proto file, and makes the
// method callable by gRPC and JSON. A method with a name like "add" is callable by Client only.
#ifndef LOCKSTEP_LOCKSTEP_METHOD_H_
#define LOCKSTEP_LOCKSTEP_METHOD_H_

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "lockstep/codec.h"

namespace lockstep {
namespace internal {

std::string EncodeRequest(std::string_view method, std::string_view message);
// The response's bytes within `result`, or the handler's error.
absl::StatusOr<std::string_view> DecodeResult(std::string_view result);

}  // namespace internal

// Whether a handler gave this result after View::WaitFor. Such a run changed nothing.
bool IsWaitingResult(std::string_view result);

// A call as the bytes that the state machine gets.
template <typename Response>
struct Request final {
  bool is_query = false;
  std::string bytes;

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

  Request<Response> operator()(const Input& input = {}) const {
    return {kIsQuery, internal::EncodeRequest(name, Codec<Input>::Encode(input))};
  }
  // The reverse, for models in tests. Returns nothing if `bytes` are not a call of this method.
  std::optional<Input> Parse(std::string_view bytes) const {
    const std::string head = internal::EncodeRequest(name, "");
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

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_METHOD_H_
