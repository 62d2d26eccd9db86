#include "client/endpoint.h"

#include <google/protobuf/io/coded_stream.h>

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "framework/edge/grpc/proto_writer.h"

namespace lockstep::client {
namespace {

using edge::GrpcCode;
using edge::GrpcOutcome;

edge::GrpcResult Success() { return {GrpcCode::kOk, "", GrpcOutcome::kAnswered, ""}; }

// Reads an AuthenticateResponse, whose two fields both have a length. Generated code would link
// all of etcd's messages into every client.
std::optional<std::string> TokenIn(const std::string& response) {
  constexpr uint32_t kTokenTag = 2 << 3 | 2;
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(response.data()),
                                               static_cast<int>(response.size()));
  for (std::string field;;) {
    const uint32_t tag = input.ReadTag();
    int size = 0;
    if (!input.ReadVarintSizeAsInt(&size) || !input.ReadString(&field, size)) return std::nullopt;
    if (tag == kTokenTag) return field;
  }
}

}  // namespace

bool IsOutage(const edge::GrpcResult& result) {
  if (result.ok()) return false;
  return result.outcome != GrpcOutcome::kAnswered || result.code == GrpcCode::kUnavailable ||
         result.code == GrpcCode::kDeadlineExceeded;
}

bool IsAboutOldToken(absl::string_view message) {
  return absl::StrContains(message, "invalid auth token") ||
         absl::StrContains(message, "revision of auth store is old");
}

bool AsksForLogin(GrpcCode code, absl::string_view message) {
  return code == GrpcCode::kUnauthenticated || message == "etcdserver: user name is empty" ||
         IsAboutOldToken(message);
}

absl::Status StatusOf(const edge::GrpcResult& result) {
  return {static_cast<absl::StatusCode>(result.code), result.message};
}

Endpoint::Endpoint(fiber::Scheduler& scheduler, runtime::Network& network, const Target& target,
                   const Settings& settings)
    : target_(target),
      settings_(settings),
      channel_(scheduler, network, target.address, settings.channel) {}

edge::GrpcResult Endpoint::LogIn(Fiber& fiber, MonoTime deadline) {
  if (settings_.user.empty() || token_) return Success();
  if (!logging_in_.Acquire(fiber, deadline)) {
    return {GrpcCode::kDeadlineExceeded, "no time is left to log in", GrpcOutcome::kNeverSent, ""};
  }
  const absl::Cleanup release = [this] { logging_in_.Release(); };
  if (token_) return Success();  // another fiber has logged in meanwhile
  edge::ProtoWriter request;
  request.Nested(1, settings_.user);
  if (!settings_.password.empty()) request.Nested(2, settings_.password);
  const edge::Metadata none;
  edge::GrpcResult result =
      Send(fiber, "/etcdserverpb.Auth/Authenticate", request.bytes(), {deadline, &none});
  if (!result.ok() && !result.message.ends_with("authentication is not enabled")) return result;
  token_ = result.ok() ? TokenIn(result.response) : "";
  if (!token_) return {GrpcCode::kUnavailable, "the login has no token", result.outcome, ""};
  quorum_seen_ = fiber.now();  // a login is a linearizable read
  return Success();
}

edge::GrpcResult Endpoint::Call(Fiber& fiber, std::string_view method, std::string_view request,
                                MonoTime deadline, const edge::Metadata& extra) {
  for (bool may_renew = !settings_.user.empty();; may_renew = false) {
    if (edge::GrpcResult login = LogIn(fiber, deadline); !login.ok()) return login;
    const edge::Metadata metadata = MetadataWith(extra);
    edge::GrpcResult result = Send(fiber, method, request, {deadline, &metadata});
    if (!may_renew || IsOutage(result) || !AsksForLogin(result.code, result.message)) return result;
    ForgetLogin();
  }
}

edge::GrpcResult Endpoint::OpenStream(Fiber& fiber, std::string_view method, MonoTime deadline,
                                      std::unique_ptr<edge::GrpcClientStream>& stream,
                                      const edge::Metadata& extra) {
  if (edge::GrpcResult login = LogIn(fiber, deadline); !login.ok()) return login;
  const edge::Metadata metadata = MetadataWith(extra);
  auto opened =
      channel_.OpenStream(fiber, {method.data(), method.size()}, {kNoDeadline, &metadata});
  const auto status = edge::GrpcStatus::Of(opened.status());
  if (!status.ok()) return {status.code, status.message, GrpcOutcome::kNeverSent, ""};
  stream = *std::move(opened);
  return Success();
}

edge::GrpcResult Endpoint::Probe(Fiber& fiber, Duration max_age, MonoTime deadline) {
  if (edge::GrpcResult login = LogIn(fiber, deadline); !login.ok()) return login;
  if (quorum_seen_ && fiber.now() - *quorum_seen_ <= max_age) return Success();
  edge::ProtoWriter linearizable;
  linearizable.Number(1, 1);
  edge::GrpcResult result = Call(fiber, kProbeMethod, linearizable.bytes(), deadline);
  if (IsOutage(result)) return result;
  quorum_seen_ = fiber.now();
  return Success();
}

edge::GrpcResult Endpoint::Send(Fiber& fiber, std::string_view method, std::string_view request,
                                const edge::GrpcCallOptions& options) {
  return channel_.Call(fiber, {method.data(), method.size()}, {request.data(), request.size()},
                       options);
}

edge::Metadata Endpoint::MetadataWith(const edge::Metadata& extra) const {
  edge::Metadata metadata = settings_.metadata;
  if (token_ && !token_->empty()) metadata.Add("token", *token_);
  for (size_t i = 0; i < extra.size(); ++i) metadata.Add(extra.name(i), extra.value(i));
  return metadata;
}

}  // namespace lockstep::client
