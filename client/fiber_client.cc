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
// How edge::AdmitResponse refuses. The command has run by then.
constexpr char kDroppedResponse[] = "too many large responses";

// Whether another node, or a later attempt, may do better.
bool IsTransient(const edge::GrpcResult& result) {
  return IsOutage(result) || result.code == GrpcCode::kAborted ||
         result.code == GrpcCode::kCancelled ||
         (result.code == GrpcCode::kResourceExhausted &&
          result.message.starts_with(kDroppedResponse));
}

}  // namespace

absl::StatusOr<std::string> FiberClient::Send(Fiber& fiber, bool is_query, std::string_view bytes,
                                              const CallOptions& options,
                                              const std::optional<std::string>& key) {
  const Duration timeout = options.timeout.value_or(timeout_);
  if (timeout <= Duration(0)) return absl::InvalidArgumentError("the timeout must be positive");
  RETURN_IF_ERROR(connection_.Prepare(fiber, devices_));
  Call call{is_query ? edge::kGroupQuery : edge::kGroupProposeOnce, bytes,
            fiber.now() + std::min(timeout, kLongestCall)};
  if (!discovery_) discovery_.emplace(devices_, connection_);
  discovery_->RefreshIfDue(key.has_value());
  call.slot = discovery_->SlotOf(key);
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
  constexpr int kOpenedSessionsMax = 3;
  std::vector<Session>& idle = idle_sessions_[call.slot];
  for (int opened = 0;;) {
    Session session;
    const bool is_new = idle.empty();
    if (is_new) {
      ++opened;
      std::string id = base::BigEndian64(random_.Draw("client.session"));
      id += base::BigEndian64(random_.Draw("client.session"));
      session.id = absl::WebSafeBase64Escape(id);
      // Sequence 0 opens the session. The node uses the command only to authorize the call.
      RETURN_IF_ERROR(SendNext(fiber, call, session).status());
    } else {
      session = std::move(idle.back());
      idle.pop_back();
    }
    absl::StatusOr<std::string> result = SendNext(fiber, call, session);
    // The session has expired, or the token has got another principal. No attempt can have taken
    // effect.
    if (absl::IsOutOfRange(result.status()) && opened < kOpenedSessionsMax) continue;
    idle.push_back(std::move(session));
    return result;
  }
}

absl::StatusOr<std::string> FiberClient::SendNext(Fiber& fiber, Call call, Session& session) {
  call.has_effect = session.sequence > 0;
  call.metadata.Add(edge::kIdempotencyKeyHeader, session.id);
  call.metadata.Add(edge::kSequenceHeader, absl::StrCat(session.sequence++));
  return SendWithRetries(fiber, call);
}

edge::GrpcResult FiberClient::SendOnce(Fiber& fiber, const Call& call, size_t attempt,
                                       bool is_in_doubt, std::string& address) {
  const std::optional<size_t> leader =
      attempt == 0 ? discovery_->LeaderOf(call.slot) : std::nullopt;
  const size_t at = leader.value_or(connection_.current());
  const std::shared_ptr<Endpoint> member = connection_.Share(at);
  const Target& target = member->target();
  address = target.address;
  edge::Metadata metadata = call.metadata;
  const int factor = BackoffFactor(attempt / connection_.size());
  metadata.Add(edge::kQuorumTimeoutHeader,
               edge::FormatGrpcTimeout(connection_.settings().failover_after * factor));
  if (target.member != 0) metadata.Add(service::kMemberHeader, absl::StrCat(target.member));
  edge::GrpcResult result = member->Call(fiber, call.method, call.bytes, call.deadline, metadata);
  if (!IsTransient(result) && !(is_in_doubt && result.code == GrpcCode::kResourceExhausted))
    return result;
  discovery_->NoteFailure(target);
  if (at < connection_.size() && connection_.Share(at) == member) connection_.Leave(at);
  return result;
}

absl::StatusOr<std::string> FiberClient::SendWithRetries(Fiber& fiber, const Call& call) {
  constexpr char kInDoubt[] = "the command may or may not take effect; ";
  bool is_in_doubt = false;
  std::string failure;
  for (size_t attempt = 0; fiber.now() < call.deadline; ++attempt) {
    const size_t round = attempt / connection_.size();
    std::string address;
    edge::GrpcResult result = SendOnce(fiber, call, attempt, is_in_doubt, address);
    if (result.ok()) return std::move(result.response);
    // An attempt that the deadline cut short says less than the one before.
    if (failure.empty() || fiber.now() < call.deadline) {
      failure = absl::StrCat(address, ": ", result.message);
    }
    if (IsTransient(result)) {
      is_in_doubt |= call.has_effect && result.outcome != edge::GrpcOutcome::kNeverSent;
    } else if (!is_in_doubt) {
      return StatusOf(result);
    } else if (result.code != GrpcCode::kResourceExhausted) {
      // This refusal says nothing about the earlier attempt.
      return absl::UnavailableError(kInDoubt + failure);
    }
    if ((attempt + 1) % connection_.size() == 0) {
      fiber.SleepUntil(std::min(call.deadline, fiber.now() + BackoffPause(round)));
    }
  }
  return absl::DeadlineExceededError(
      absl::StrCat("no answer from a quorum in time; ", is_in_doubt ? kInDoubt : "", failure));
}

}  // namespace lockstep::client
