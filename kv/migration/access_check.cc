#include "kv/migration/access_check.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

edge::GrpcResult TryToRead(Fiber& fiber, SteadyClient& cluster) {
  etcdserverpb::RangeRequest request;
  request.set_key("a");
  request.set_count_only(true);
  const auto answer = cluster.connection().Call(fiber, kRangeMethod, request.SerializeAsString(),
                                                client::Connection::Retry::kUntilAnswer,
                                                fiber.now() + SteadyClient::kAnswerTimeout);
  return answer.last;
}

// A server that wants a certificate ends the handshake, or with TLS 1.3 the new connection. One
// that cannot be reached proves nothing.
bool WasTurnedAway(const edge::GrpcResult& result) {
  return result.outcome != edge::GrpcOutcome::kAnswered &&
         result.code != edge::GrpcCode::kDeadlineExceeded &&
         (absl::StrContains(result.message, "TLS") ||
          absl::StrContains(result.message, "connection closed"));
}

absl::StatusOr<bool> IsAuthEnabled(Fiber& fiber, SteadyClient& cluster) {
  etcdserverpb::AuthStatusResponse auth;
  absl::Status asked =
      cluster.Call(fiber, "/etcdserverpb.Auth/AuthStatus", etcdserverpb::AuthStatusRequest(), auth);
  if (asked.ok()) return auth.enabled();
  if (absl::IsPermissionDenied(asked)) return true;
  if (!absl::IsUnimplemented(asked)) return asked;
  // etcd 3.4 tells only how it refuses a login.
  etcdserverpb::AuthenticateResponse login;
  asked = cluster.Call(fiber, "/etcdserverpb.Auth/Authenticate",
                       etcdserverpb::AuthenticateRequest(), login);
  if (absl::IsUnimplemented(asked) || absl::StrContains(asked.message(), "is not enabled"))
    return false;
  if (!absl::IsInvalidArgument(asked)) RETURN_IF_ERROR(asked);
  return true;
}

}  // namespace

absl::Status CheckTargetHasUsers(Fiber& fiber, SteadyClient& source, SteadyClient& target) {
  ASSIGN_OR_RETURN(const bool at_source, IsAuthEnabled(fiber, source));
  if (!at_source) return absl::OkStatus();
  ASSIGN_OR_RETURN(const bool at_target, IsAuthEnabled(fiber, target));
  if (at_target) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      source.name(), " has authentication enabled, but ", target.name(),
      " would serve all keys to every client. The import does not copy users. With the target's "
      "--endpoints, run `lockstep user add root:PASSWORD`, `lockstep user grant-role root root` "
      "and `lockstep auth enable`. Then import with --user root:PASSWORD, and add the other users "
      "and roles. Or use `lockstep snapshot restore`, which keeps them"));
}

absl::Status CheckTargetIsProtected(Fiber& fiber, SteadyClient& anonymous_source,
                                    SteadyClient& anonymous_target, bool target_has_certificate) {
  const edge::GrpcResult target = TryToRead(fiber, anonymous_target);
  if (client::AsksForLogin(target.code, target.message) ||
      target.code == edge::GrpcCode::kPermissionDenied ||
      (target_has_certificate && WasTurnedAway(target))) {
    return absl::OkStatus();
  }
  const edge::GrpcResult source = TryToRead(fiber, anonymous_source);
  if (source.ok()) return absl::OkStatus();
  if (!target.ok()) return anonymous_target.Named(client::StatusOf(target));
  return absl::FailedPreconditionError(absl::StrCat(
      anonymous_source.name(), " requires authentication (", source.message, "), but ",
      anonymous_target.name(),
      " serves its keys to anybody. Start it with https client URLs, --cert-file, --key-file, "
      "--trusted-ca-file and --client-cert-auth, and import with --cacert, --cert and --key. Or, "
      "with the target's --endpoints, run `lockstep user add root:PASSWORD`, `lockstep user "
      "grant-role root root` and `lockstep auth enable`, and import with --user root:PASSWORD"));
}

}  // namespace lockstep::kv
