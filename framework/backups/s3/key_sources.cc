#include "framework/backups/s3/key_sources.h"

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "framework/backups/s3/xml.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/retry_policy.h"

namespace lockstep::backups {
namespace {

constexpr Duration kIssuerTimeout = Seconds(10);
constexpr size_t kIssuerBodyBytesMax = size_t{256} << 10;
constexpr int64_t kKeyLifetimeHoursMax = 12;
// The bounds for a lifetime that rests on the local clock.
constexpr Duration kGuessedLifetimeMin = Seconds(10);
constexpr Duration kGuessedLifetimeMax = Seconds(600);
constexpr char kInstanceRolesPath[] = "/latest/meta-data/iam/security-credentials/";

bool FitsHeader(const std::string& value) {
  return std::ranges::all_of(value, absl::ascii_isprint);
}

// Bodies are left out of errors, except for STS's own account of one: they may hold keys.
absl::StatusOr<edge::HttpResponse> AskIssuer(Fiber& fiber, const KeyIssuer& issuer,
                                             edge::HttpRequest request, const char* advice,
                                             const std::string& token = "") {
  absl::StatusOr<edge::HttpResponse> response =
      issuer.route->Send(fiber, request, fiber.now() + kIssuerTimeout,
                         {.http = {.limits = {.body_bytes_max = kIssuerBodyBytesMax}}});
  if (absl::IsPermissionDenied(response.status())) return response;
  if (!response.ok()) return absl::UnavailableError(response.status().message());
  if (response->status == 200) return response;
  const std::string text = DescribeAwsError(response->status, response->body, token);
  const std::string code = XmlText(response->body, "Code");
  // STS sends these with status 400. An expired token file is about to be replaced.
  if (edge::IsTransientHttpStatus(response->status) || code == "IDPCommunicationError" ||
      code == "Throttling" || code == "ExpiredTokenException") {
    return edge::WithRetryAfter(absl::UnavailableError(text),
                                edge::RetryAfter(response->headers, issuer.clock.Wall()));
  }
  return absl::PermissionDeniedError(absl::StrCat(text, " (", advice, ")"));
}

using IssuerExchange = std::function<absl::StatusOr<edge::HttpResponse>(Fiber&, const KeyIssuer&)>;

KeySource KeysOfExchange(const char* kind, KeyIssuer issuer, IssuerExchange exchange) {
  return [kind, issuer = std::move(issuer),
          exchange = std::move(exchange)](Fiber& fiber) -> absl::StatusOr<IssuedKeys> {
    const absl::StatusOr<edge::HttpResponse> response = exchange(fiber, issuer);
    absl::StatusOr<IssuedKeys> issued =
        response.ok() ? ParseIssuedKeys(*response, issuer.clock.Wall()) : response.status();
    if (issued.ok()) return issued;
    const absl::Status& error = issued.status();
    // Callers would take NOT_FOUND to be about an object.
    return edge::WithRetryAfter(
        {absl::IsUnavailable(error) ? error.code() : absl::StatusCode::kPermissionDenied,
         absl::StrCat("no ", kind, " credentials from ", issuer.route->Describe(), ": ",
                      error.message())},
        edge::RetryAfter(error));
  };
}

absl::StatusOr<edge::HttpResponse> AskInstance(Fiber& fiber, const KeyIssuer& metadata) {
  constexpr char kEnable[] = "enable the instance's metadata service";
  constexpr char kAttach[] = "attach an IAM role to the instance";
  edge::HttpRequest request{"PUT", "/latest/api/token", {}, ""};
  request.headers.Add("X-aws-ec2-metadata-token-ttl-seconds", "60");
  const auto session = AskIssuer(fiber, metadata, request, kEnable);
  if (absl::IsUnavailable(session.status())) {
    const std::string text = absl::StrCat(
        session.status().message(), " (a container needs a metadata response hop limit of 2)");
    return edge::WithRetryAfter(absl::UnavailableError(text), edge::RetryAfter(session.status()));
  }
  RETURN_IF_ERROR(session.status());
  const std::string token(absl::StripAsciiWhitespace(session->body));
  if (token.empty() || !FitsHeader(token))
    return absl::UnknownError("the response is not a session token");
  request = {"GET", kInstanceRolesPath, {}, ""};
  request.headers.Add("X-aws-ec2-metadata-token", token);
  ASSIGN_OR_RETURN(const auto roles, AskIssuer(fiber, metadata, request, kAttach, token));
  const std::string role = roles.body.substr(0, roles.body.find_first_of("\r\n"));
  const auto is_of_role = [](char c) {
    return absl::ascii_isalnum(c) || std::string_view("+=,.@_-").find(c) != std::string_view::npos;
  };
  if (role.empty() || !std::ranges::all_of(role, is_of_role))
    return absl::UnknownError(absl::StrCat("the response names no role (", kAttach, ")"));
  request.target += role;
  return AskIssuer(fiber, metadata, request, kAttach, token);
}

}  // namespace

absl::StatusOr<IssuedKeys> ParseIssuedKeys(const edge::HttpResponse& response, WallTime now) {
  boost::system::error_code error;
  const boost::json::value json = boost::json::parse(response.body, error);
  const auto field = [&](const char* name) -> std::string {
    if (!json.is_object()) return XmlText(response.body, name);
    const boost::json::value* const value = json.get_object().if_contains(name);
    return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
  };
  IssuedKeys issued{{field("AccessKeyId"), field("SecretAccessKey"),
                     field(json.is_object() ? "Token" : "SessionToken")},
                    kGuessedLifetimeMax};
  if (!issued.keys.IsUsable()) return absl::UnknownError("the response has no usable keys");
  absl::Time expiry;
  if (!absl::ParseTime(absl::RFC3339_full, field("Expiration"), &expiry, nullptr)) return issued;
  const auto date = edge::ParseHttpDate(response.headers.Find("Date").value_or(""));
  issued.lifetime = absl::ToChronoNanoseconds(
      std::clamp(expiry - absl::FromUnixNanos(date.value_or(now).ns), absl::ZeroDuration(),
                 absl::Hours(kKeyLifetimeHoursMax)));
  if (!date)
    issued.lifetime = std::clamp(issued.lifetime, kGuessedLifetimeMin, kGuessedLifetimeMax);
  return issued;
}

KeySource WebIdentityKeys(KeyIssuer sts, const std::string& role_arn,
                          const std::string& session_name, TokenReader read_token) {
  const std::string form =
      absl::StrCat("Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=",
                   edge::PercentEncoded(role_arn),
                   "&RoleSessionName=", edge::PercentEncoded(session_name), "&WebIdentityToken=");
  return KeysOfExchange(
      "web identity", std::move(sts),
      [form, read_token = std::move(read_token)](
          Fiber& fiber, const KeyIssuer& issuer) -> absl::StatusOr<edge::HttpResponse> {
        ASSIGN_OR_RETURN(const std::string token, read_token(fiber));
        // The token goes into the body, because proxies and servers log URLs.
        edge::HttpRequest request{
            "POST", issuer.route->url().target, {}, form + edge::PercentEncoded(token)};
        request.headers.Add("Content-Type", "application/x-www-form-urlencoded");
        return AskIssuer(fiber, issuer, std::move(request),
                         "check AWS_ROLE_ARN, the role's trust policy and the token's audience",
                         token);
      });
}

KeySource ContainerKeys(KeyIssuer agent, TokenReader read_token) {
  return KeysOfExchange(
      "container", std::move(agent),
      [read_token = std::move(read_token)](
          Fiber& fiber, const KeyIssuer& issuer) -> absl::StatusOr<edge::HttpResponse> {
        ASSIGN_OR_RETURN(const std::string token, read_token(fiber));
        if (!FitsHeader(token))
          return absl::UnknownError("the authorization token is not one line of ASCII");
        edge::HttpRequest request{"GET", issuer.route->url().target, {}, ""};
        if (!token.empty()) request.headers.Add("Authorization", token);
        return AskIssuer(fiber, issuer, std::move(request),
                         "check the container's role and its authorization token", token);
      });
}

KeySource InstanceKeys(KeyIssuer metadata) {
  return KeysOfExchange("instance", std::move(metadata), AskInstance);
}

}  // namespace lockstep::backups
