#include "cli/console/sessions.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "kv/cluster/proto/admin.pb.h"
#include "server/admin/admin.pb.h"

namespace lockstep::console {
namespace {

constexpr size_t kSessionsMax = 256;
constexpr size_t kSessionsPerUserMax = 16;
constexpr Duration kLoginInterval = Milliseconds(200);
constexpr Duration kLoginWaitMax = Seconds(2);

// Copies field by field, so that a new kind of credential is left out by default.
server::ClientOptions WithoutOwnersCredentials(const Options& options) {
  server::ClientOptions visitor;
  visitor.endpoints = options.client.endpoints;
  visitor.dial_timeout = options.client.dial_timeout;
  visitor.command_timeout = options.client.command_timeout;
  visitor.trusted_file = options.client.trusted_file;
  visitor.skips_verification = options.client.skips_verification;
  visitor.is_plain = !options.client.has_tls();
  visitor.certificate_file = options.login_certificate_file;
  visitor.key_file = options.login_key_file;
  return visitor;
}

absl::StatusOr<int> PortOffsetOf(Fiber& fiber, Cluster& main, const std::string& keyspace) {
  ASSIGN_OR_RETURN(const std::string bytes, main.Call(fiber, "/lockstep.admin.v1.Admin/Status", "",
                                                      Cluster::Retry::kUntilAnswer));
  admin::v1::StatusResponse status;
  if (!status.ParseFromString(bytes)) return absl::InternalError("the status is malformed");
  for (const auto& group : status.groups()) {
    if (group.keyspace() != keyspace || group.port_offset() == 0) continue;
    // Another program may have the port, and must not get the credentials.
    if (group.problem().starts_with("its port")) return absl::UnavailableError(group.problem());
    return static_cast<int>(group.port_offset());
  }
  return absl::NotFoundError(absl::StrCat("keyspace '", keyspace, "' is unknown or has no port"));
}

}  // namespace

absl::StatusOr<Cluster*> Session::Keyspace(Fiber& fiber, const std::string& name) {
  if (by_port_offset.empty()) {
    return absl::FailedPreconditionError("the console was started without --endpoints");
  }
  Cluster& main = *by_port_offset.at(0);
  if (name.empty()) return &main;
  // The offset is a setting, so a cached one could lead to another keyspace.
  ASSIGN_OR_RETURN(const int offset, PortOffsetOf(fiber, main, name));
  if (!by_port_offset.contains(offset)) {
    ASSIGN_OR_RETURN(auto cluster, main.OpenKeyspace(fiber, offset));
    by_port_offset.emplace(offset, std::move(cluster));
  }
  return by_port_offset.at(offset).get();
}

std::string Sessions::NewToken() {
  const auto word = [this] { return absl::Hex(random_.Draw("console.token"), absl::kZeroPad16); };
  return absl::StrCat(word(), word(), word());
}

absl::StatusOr<std::string> Sessions::LogInWithLink(Fiber& fiber, std::string_view token) {
  if (options_.is_shared() || !edge::AreEqualSecrets(token, link_token_)) {
    return absl::UnauthenticatedError(
        "this link is not valid: lockstep ui prints a new one at each start");
  }
  Session session;
  session.user = options_.client.user.substr(0, options_.client.user.find(':'));
  session.is_owner = true;
  if (options_.has_cluster) {
    ASSIGN_OR_RETURN(session.by_port_offset[0], Cluster::Open(fiber, loop_, options_.client));
  }
  return Add(std::move(session), fiber.now());
}

absl::Status Sessions::AwaitLoginSlot(Fiber& fiber) {
  const MonoTime slot = std::max(next_login_, fiber.now());
  if (slot > fiber.now() + kLoginWaitMax) {
    return absl::ResourceExhaustedError("too many login attempts: try again in a few seconds");
  }
  next_login_ = slot + kLoginInterval;
  fiber.SleepUntil(slot);
  return absl::OkStatus();
}

absl::StatusOr<std::string> Sessions::LogInWithPassword(Fiber& fiber, const std::string& user,
                                                        const std::string& password) {
  constexpr char kNoUsers[] =
      "authentication is not enabled, so no password is valid: run lockstep auth enable, or open "
      "the link that lockstep ui prints without --cert-file";
  if (!options_.has_cluster) return absl::FailedPreconditionError(kNoUsers);
  if (user.empty() || password.empty()) {
    return absl::InvalidArgumentError("enter a user name and a password");
  }
  RETURN_IF_ERROR(AwaitLoginSlot(fiber));
  server::ClientOptions visitor = WithoutOwnersCredentials(options_);
  visitor.user = user;
  visitor.password = password;
  ASSIGN_OR_RETURN(auto cluster, Cluster::Open(fiber, loop_, visitor));
  // The client's own login is not enough: it accepts a cluster without authentication.
  adminpb::AuthenticateRequest request;
  request.set_name(user);
  request.set_password(password);
  const auto verified = cluster->Call(fiber, "/etcdserverpb.Auth/Authenticate",
                                      request.SerializeAsString(), Cluster::Retry::kUntilAnswer);
  if (absl::IsFailedPrecondition(verified.status()) || absl::IsUnimplemented(verified.status())) {
    return absl::FailedPreconditionError(kNoUsers);
  }
  if (absl::IsUnavailable(verified.status())) {
    return absl::UnavailableError(
        absl::StrCat("a login needs a connection and a quorum: ", verified.status().message()));
  }
  RETURN_IF_ERROR(verified.status());
  Session session;
  session.user = user;
  session.by_port_offset[0] = std::move(cluster);
  return Add(std::move(session), fiber.now());
}

absl::StatusOr<std::string> Sessions::Add(Session session, MonoTime now) {
  size_t count = 0;
  Session* oldest = nullptr;
  for (const auto& [hash, other] : sessions_) {
    if (other->user != session.user || other->is_owner != session.is_owner) continue;
    ++count;
    if (oldest == nullptr || other->expires < oldest->expires) oldest = other.get();
  }
  if (count >= kSessionsPerUserMax) oldest->expires = now;
  DropExpired(now);
  if (sessions_.size() >= kSessionsMax) {
    return absl::ResourceExhaustedError("the console has too many sessions: try again later");
  }
  session.expires = now + options_.session_ttl;
  std::string token = NewToken();
  sessions_[edge::Sha256(token)] = std::make_shared<Session>(std::move(session));
  return token;
}

std::shared_ptr<Session> Sessions::Find(std::string_view token, MonoTime now) {
  DropExpired(now);
  const auto found = sessions_.find(edge::Sha256(token));
  return found == sessions_.end() ? nullptr : found->second;
}

void Sessions::DropExpired(MonoTime now) {
  std::erase_if(sessions_, [now](const auto& entry) { return entry.second->expires <= now; });
}

}  // namespace lockstep::console
