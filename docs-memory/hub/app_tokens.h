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
};

// The subject itself if that is a namespace's name and does not begin with "sha256-". Otherwise
// "sha256-" and the first 40 hexadecimal digits of its SHA-256.
std::string SpaceOfSubject(std::string_view subject);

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
