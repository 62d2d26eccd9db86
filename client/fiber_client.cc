#include "client/fiber_client.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/rotation.h"
#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"
#include "framework/edge/group_protocol.h"

namespace lockstep::client {
namespace {

using edge::GrpcCode;

constexpr Duration kLongestCall = Seconds(int64_t{365} * 24 * 3600);

// Whether another node, or a later attempt, may do better.
bool IsTransient(const edge::GrpcResult& result) {
  return IsOutage(result) || result.code == GrpcCode::kAborted ||
         result.code == GrpcCode::kCancelled;
}

}  // namespace

absl::StatusOr<std::string> FiberClient::Send(Fiber& fiber, bool is_query, std::string_view bytes,
                                              const CallOptions& options) {
  const Duration timeout = options.timeout.value_or(timeout_);
  if (timeout <= Duration(0)) return absl::InvalidArgumentError("the timeout must be positive");
  RETURN_IF_ERROR(connection_.Prepare(fiber, devices_));
  Call call{is_query ? edge::kGroupQuery : edge::kGroupProposeOnce, bytes,
            fiber.now() + std::min(timeout, kLongestCall)};
  if (is_query) {
    const int64_t staleness_ms = options.max_staleness / Milliseconds(1);
    if (staleness_ms > 0) call.metadata.Add("max-staleness-ms", absl::StrCat(staleness_ms));
    return SendWithRetries(fiber, call);
  }
  if (options.idempotency_key.empty()) return SendInSession(fiber, call);
  RETURN_IF_ERROR(edge::CheckIdempotencyKey(options.idempotency_key));
  call.metadata.Add(edge::kIdempotencyKeyHeader, options.idempotency_key);
  call.has_effect = true;
  return SendWithRetries(fiber, call);
}

absl::StatusOr<std::string> FiberClient::SendInSession(Fiber& fiber, const Call& call) {
  for (;;) {
    Session session;
    const bool is_new = idle_sessions_.empty();
    if (is_new) {
      std::string id = base::BigEndian64(random_.Draw("client.session"));
      id += base::BigEndian64(random_.Draw("client.session"));
      session.id = absl::WebSafeBase64Escape(id);
      // Sequence 0 opens the session. The node uses the command only to authorize the call.
      RETURN_IF_ERROR(SendNext(fiber, call, session).status());
    } else {
      session = std::move(idle_sessions_.back());
      idle_sessions_.pop_back();
    }
    absl::StatusOr<std::string> result = SendNext(fiber, call, session);
    // The session expired while it was idle, and no attempt can have taken effect.
    if (absl::IsOutOfRange(result.status()) && !is_new) continue;
    idle_sessions_.push_back(std::move(session));
    return result;
  }
}

absl::StatusOr<std::string> FiberClient::SendNext(Fiber& fiber, Call call, Session& session) {
  call.has_effect = session.sequence > 0;
  call.metadata.Add(edge::kIdempotencyKeyHeader, session.id);
  call.metadata.Add(edge::kSequenceHeader, absl::StrCat(session.sequence++));
  return SendWithRetries(fiber, call);
}

absl::StatusOr<std::string> FiberClient::SendWithRetries(Fiber& fiber, const Call& call) {
  constexpr char kInDoubt[] = "the command may or may not take effect; ";
  bool is_in_doubt = false;
  std::string failure;
  for (size_t attempt = 0; fiber.now() < call.deadline; ++attempt) {
    const size_t round = attempt / connection_.size();
    edge::Metadata metadata = call.metadata;
    metadata.Add(
        edge::kQuorumTimeoutHeader,
        edge::FormatGrpcTimeout(connection_.settings().failover_after * BackoffFactor(round)));
    const size_t at = connection_.current();
    Endpoint& member = connection_.endpoint(at);
    edge::GrpcResult result = member.Call(fiber, call.method, call.bytes, call.deadline, metadata);
    if (result.ok()) return std::move(result.response);
    // An attempt that the deadline cut short says less than the one before.
    if (failure.empty() || fiber.now() < call.deadline) {
      failure = absl::StrCat(member.target().address, ": ", result.message);
    }
    if (IsTransient(result)) {
      is_in_doubt |= call.has_effect && result.outcome != edge::GrpcOutcome::kNeverSent;
    } else if (!is_in_doubt) {
      return StatusOf(result);
    } else if (result.code != GrpcCode::kResourceExhausted) {
      // This refusal says nothing about the earlier attempt.
      return absl::UnavailableError(kInDoubt + failure);
    }
    connection_.Leave(at);
    if ((attempt + 1) % connection_.size() == 0) {
      fiber.SleepUntil(std::min(call.deadline, fiber.now() + BackoffPause(round)));
    }
  }
  return absl::DeadlineExceededError(
      absl::StrCat("no answer from a quorum in time; ", is_in_doubt ? kInDoubt : "", failure));
}

}  // namespace lockstep::client
