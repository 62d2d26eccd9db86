// AppTokens: turns the JWTs of the application into claims on one namespace each.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_APP_TOKENS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_APP_TOKENS_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/hub/token.h"
#include "framework/access/jwt_verifier.h"

namespace lockstep::docs {

struct AppTokenOptions final {
  access::JwtIssuer issuer{};
  std::string tenant{};  // of all users, unless there is a `tenant_claim`
  std::string tenant_claim{};
  std::string space_claim = "sub";
  // Namespaces that are no user's, besides "default": "team", or "team-*" for all with that prefix.
  // A leading "!" makes an exception. The last entry that matches decides.
  std::vector<std::string> shared_spaces{};
  // Accepts a user's name that the issuer has not verified, as `email_verified` says of `email`.
  bool allows_unverified = false;
};

// The subject itself if that is a namespace's name and does not begin with "sha256-". Otherwise
// "sha256-" and the first 40 hexadecimal digits of its SHA-256. PERMISSION_DENIED if that is a
// shared namespace. Such a subject gets no other one: devices compute the name without the options.
absl::StatusOr<std::string> SpaceOfSubject(std::string_view subject,
                                           const AppTokenOptions& options);
// Whether it is valid in `shared_spaces`.
bool IsSharedSpacePattern(std::string_view pattern);

// The hub's own tokens have no dot.
inline bool LooksLikeJwt(std::string_view token) { return token.find('.') != token.npos; }

// Borrows the environment.
class AppTokens final {
 public:
  AppTokens(runtime::Environment& environment, AppTokenOptions options);

  // Fails and suspends as JwtVerifier::Verify.
  absl::StatusOr<Claims> Read(Fiber& fiber, std::string_view token);
  // What the token was good for, if the issuer has signed it.
  std::optional<Claims> ReadExpired(std::string_view token) const;
  void Examine(std::vector<Condition>& conditions) const { verifier_.Examine(conditions); }

 private:
  absl::StatusOr<Claims> ClaimsOf(const access::Jwt& jwt) const;

  const AppTokenOptions options_;
  const std::unique_ptr<runtime::Network> network_;
  access::JwtVerifier verifier_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_APP_TOKENS_H_
