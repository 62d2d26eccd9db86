#include "kv/migration/access_check.h"

#include "absl/strings/str_cat.h"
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

}  // namespace

absl::Status CheckTargetIsProtected(Fiber& fiber, SteadyClient& anonymous_source,
                                    SteadyClient& anonymous_target, bool target_has_certificate) {
  const edge::GrpcResult target = TryToRead(fiber, anonymous_target);
  if (client::AsksForLogin(target.code, target.message) ||
      target.code == edge::GrpcCode::kPermissionDenied ||
      (target_has_certificate && target.outcome != edge::GrpcOutcome::kAnswered &&
       target.code != edge::GrpcCode::kDeadlineExceeded)) {
    return absl::OkStatus();
  }
  const edge::GrpcResult source = TryToRead(fiber, anonymous_source);
  if (source.ok()) return absl::OkStatus();
  if (!target.ok()) return anonymous_target.Named(client::StatusOf(target));
  return absl::FailedPreconditionError(absl::StrCat(
      anonymous_source.name(), " requires authentication (", source.message, "), but ",
      anonymous_target.name(),
      " serves its keys to anybody. The import does not copy users: add them to the target, run "
      "`lockstep auth enable` there and pass --user, or start it with --client-cert-auth and pass "
      "--cert. `lockstep snapshot restore` keeps the users"));
}

}  // namespace lockstep::kv
