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
namespace {

constexpr char kHashedSpacePrefix[] = "sha256-";

struct SpacePattern final {
  explicit SpacePattern(std::string_view text)
      : is_exception(text.starts_with('!')), is_prefix(text.ends_with('*')), name(text) {
    if (is_exception) name.remove_prefix(1);
    if (is_prefix) name.remove_suffix(1);
  }
  bool Matches(std::string_view space) const {
    // "s*" is not meant to lock out every user whose subject is hashed.
    if (space.starts_with(kHashedSpacePrefix) && !name.starts_with(kHashedSpacePrefix))
      return false;
    return is_prefix ? space.starts_with(name) : space == name;
  }

  bool is_exception;
  bool is_prefix;
  std::string_view name;
};

bool IsSharedSpace(std::string_view space, const std::vector<std::string>& patterns) {
  // Stores and tokens that name no namespace use this one.
  bool is_shared = space == "default";
  for (const std::string& text : patterns) {
    if (const SpacePattern pattern(text); pattern.Matches(space)) is_shared = !pattern.is_exception;
  }
  return is_shared;
}

// A provider that copies `email` into a custom claim leaves `email_verified` at the top level.
bool IsUnverified(const access::Jwt& jwt, const std::string& claim) {
  const std::string last_part = claim.substr(claim.find_last_of("/.:") + 1);
  if (jwt.IsFalse(claim + "_verified") || jwt.IsFalse(last_part + "_verified")) return true;
  // The issuer assigns `sub`. Any other claim may be a copy under another name.
  return claim != "sub" && jwt.String(claim) == jwt.String("email") &&
         jwt.IsFalse("email_verified");
}

}  // namespace

bool IsSharedSpacePattern(std::string_view pattern) {
  const SpacePattern parsed(pattern);
  return parsed.name.empty() ? parsed.is_prefix : CheckName("ns", parsed.name).ok();
}

absl::StatusOr<std::string> SpaceOfSubject(std::string_view subject,
                                           const AppTokenOptions& options) {
  std::string space(subject);
  // Otherwise a user could choose another's hash as a name.
  if (!CheckName("ns", subject).ok() || subject.starts_with(kHashedSpacePrefix))
    space = kHashedSpacePrefix + absl::BytesToHexString(edge::Sha256(subject).substr(0, 20));
  if (!IsSharedSpace(space, options.shared_spaces)) return space;
  return absl::PermissionDeniedError(absl::StrCat(
      "the subject names the shared namespace '", space, "'. If that is this user's own, the ",
      "operator adds '!", space, "' at the end of --jwt-shared-namespaces"));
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
                                                   options_.space_claim, "' must be one string"));
  }
  // Clerk signs these for a user who has yet to replace a leaked password or add a second factor.
  if (jwt.String("sts") == "pending")
    return absl::UnauthenticatedError("the JWT's session is pending (sts): finish signing in");
  // Many issuers let anybody sign up with another's address.
  if (!options_.allows_unverified && IsUnverified(jwt, options_.space_claim)) {
    return absl::UnauthenticatedError(
        absl::StrCat("the JWT's claim '", options_.space_claim,
                     "' is not verified, so it may name another user: verify it with the issuer. "
                     "If users cannot choose it, the operator passes --jwt-allow-unverified"));
  }
  Claims claims;
  claims.tenant = options_.tenant_claim.empty() ? options_.tenant
                                                : jwt.String(options_.tenant_claim).value_or("");
  if (!CheckName("tenant", claims.tenant).ok()) {
    return absl::UnauthenticatedError(
        absl::StrCat("the JWT names no tenant: its claim '", options_.tenant_claim,
                     "' must be one string of 1 to 64 letters, digits, '_', '.', '-'"));
  }
  ASSIGN_OR_RETURN(claims.spaces.emplace_back(), SpaceOfSubject(subject, options_));
  claims.permissions = kMayPush | kMayPull | kMayRead;
  // So that long polls and event streams end with the token, too.
  claims.not_after_ms = std::max<int64_t>(jwt.Date("exp").value_or(WallTime()).ns / 1'000'000, 1);
  return claims;
}

}  // namespace lockstep::docs
