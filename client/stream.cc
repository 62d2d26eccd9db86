#include "client/stream.h"

#include <algorithm>

#include "client/rotation.h"

namespace lockstep::client {
namespace {

// Refusals that every member would repeat, as far as codes tell.
bool EndsStream(edge::GrpcCode code) {
  using enum edge::GrpcCode;
  return code == kInvalidArgument || code == kNotFound || code == kPermissionDenied ||
         code == kFailedPrecondition || code == kOutOfRange || code == kUnimplemented;
}

}  // namespace

absl::Status Stream::Open(Fiber& fiber, MonoTime deadline) {
  if (is_open()) return absl::OkStatus();
  if (opens_ > 0) fiber.SleepUntil(std::min(deadline, fiber.now() + BackoffPause(opens_ - 1)));
  ++opens_;
  // A member that loses its leader then ends the call instead of falling silent.
  edge::Metadata metadata;
  metadata.Add("hasleader", "true");
  const Connection::Answer answer =
      connection_.Try(fiber, Connection::Retry::kIfUnseen, deadline, [&](Fiber& own, size_t at) {
        return connection_.endpoint(at).OpenStream(own, method_, deadline, call_, metadata);
      });
  endpoint_ = answer.endpoint;
  is_seen_ |= answer.is_seen;
  if (answer.ok() || EndsStream(answer.last.code)) return StatusOf(answer.last);
  return absl::UnavailableError(answer.failures);
}

bool Stream::Read(Fiber& fiber, std::string& message, MonoTime deadline) {
  if (!call_->Read(fiber, &message, deadline)) return false;
  opens_ = 1;
  return true;
}

absl::Status Stream::Close(const std::string& reason) {
  edge::GrpcStatus end(edge::GrpcCode::kUnavailable, reason.empty() ? "no answer in time" : reason);
  if (reason.empty() && has_ended()) end = call_->status();
  call_.reset();
  connection_.Leave(endpoint_);
  Endpoint& member = connection_.endpoint(endpoint_);
  if (AsksForLogin(end.code, end.message)) member.ForgetLogin();
  if (EndsStream(end.code)) return {static_cast<absl::StatusCode>(end.code), end.message};
  return absl::UnavailableError(member.target().name + ": " + end.message);
}

}  // namespace lockstep::client
