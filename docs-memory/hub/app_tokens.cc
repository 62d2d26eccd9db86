#include "docs-memory/hub/app_tokens.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "lockstep/outside_network.h"

namespace lockstep::docs {

std::string SpaceOfSubject(std::string_view subject) {
  constexpr char kHashed[] = "sha256-";
  // Otherwise a user could choose another's hash as a name.
  if (CheckName("ns", subject).ok() && !subject.starts_with(kHashed)) return std::string(subject);
  return kHashed + absl::BytesToHexString(edge::Sha256(subject).substr(0, 20));
}

AppTokens::AppTokens(runtime::Environment& environment, AppTokenOptions options)
    : options_(std::move(options)),
      network_(OutsideNetwork(environment)),
      verifier_(environment, *network_, options_.issuer) {}

absl::StatusOr<Claims> AppTokens::Read(Fiber& fiber, std::string_view token) {
  const std::optional<access::Jwt> jwt = access::Jwt::Parse(token);
  if (!jwt) return absl::UnauthenticatedError("the token is not a well-formed JWT");
  RETURN_IF_ERROR(verifier_.Verify(fiber, *jwt));
  return ClaimsOf(*jwt);
}

std::optional<Claims> AppTokens::ReadExpired(std::string_view token) const {
  const std::optional<access::Jwt> jwt = access::Jwt::Parse(token);
  if (!jwt || !verifier_.WasIssued(*jwt)) return std::nullopt;
  absl::StatusOr<Claims> claims = ClaimsOf(*jwt);
  return claims.ok() ? std::optional(*std::move(claims)) : std::nullopt;
}

absl::StatusOr<Claims> AppTokens::ClaimsOf(const access::Jwt& jwt) const {
  const std::string subject = jwt.String(options_.space_claim).value_or("");
  if (subject.empty()) {
    return absl::UnauthenticatedError(absl::StrCat("the JWT names no user: its claim '",
                                                   options_.space_claim, "' must be a string"));
  }
  Claims claims;
  claims.tenant = options_.tenant_claim.empty() ? options_.tenant
                                                : jwt.String(options_.tenant_claim).value_or("");
  if (!CheckName("tenant", claims.tenant).ok()) {
    return absl::UnauthenticatedError(
        absl::StrCat("the JWT names no tenant: its claim '", options_.tenant_claim,
                     "' must be 1 to 64 letters, digits, '_', '.', '-'"));
  }
  claims.spaces = {SpaceOfSubject(subject)};
  claims.permissions = kMayPush | kMayPull | kMayRead;
  // So that long polls and event streams end with the token, too.
  claims.not_after_ms = std::max<int64_t>(jwt.Date("exp").value_or(WallTime()).ns / 1'000'000, 1);
  return claims;
}

}  // namespace lockstep::docs
