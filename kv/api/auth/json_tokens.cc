#include "kv/api/auth/json_tokens.h"

#include <algorithm>
#include <boost/json.hpp>

#include "framework/access/jwt.h"

namespace lockstep::kv {
namespace {

// External issuers are free to use "instance" in a token for the main keyspace.
const char* InstanceClaimOf(const TokenScope& scope) {
  return scope.keyspace.empty() ? "lockstep_instance" : "instance";
}

bool NamesOtherInstance(const access::Jwt& jwt, const TokenScope& scope) {
  return jwt.Has(InstanceClaimOf(scope)) && jwt.String(InstanceClaimOf(scope)) != scope.instance;
}

bool HasScope(const access::Jwt& jwt, const TokenScope& scope) {
  if (NamesOtherInstance(jwt, scope)) return false;
  if (scope.keyspace.empty()) return !jwt.Has("keyspace") || jwt.String("keyspace") == "main";
  return jwt.String("keyspace") == scope.keyspace;
}

}  // namespace

std::string JsonTokens::Make(const std::string& user, uint64_t revision, WallTime now,
                             const TokenScope& scope) const {
  boost::json::object claims = {
      {"exp", (now + ttl_).ns / 1'000'000'000}, {"revision", revision}, {"username", user}};
  if (!scope.keyspace.empty()) claims["keyspace"] = scope.keyspace;
  claims[InstanceClaimOf(scope)] = scope.instance;
  return access::SignJwt(*key_, boost::json::serialize(claims));
}

std::optional<TokenClaims> JsonTokens::Read(std::string_view token, WallTime now,
                                            const TokenScope& scope) const {
  const std::optional<access::Jwt> jwt = access::Jwt::Parse(token);
  if (!jwt || !jwt->IsSignedBy(*key_) || !HasScope(*jwt, scope)) return std::nullopt;
  const std::optional<std::string> user = jwt->String("username");
  const std::optional<int64_t> revision = jwt->Number("revision");
  if (!user || !revision || now < jwt->Date("nbf").value_or(WallTime{0})) return std::nullopt;
  TokenClaims claims;
  claims.user = *user;
  claims.revision = static_cast<uint64_t>(*revision);
  // Zero would mean that it never expires.
  if (const auto expiry = jwt->Date("exp")) claims.until = std::max(*expiry, WallTime{1});
  return claims;
}

bool JsonTokens::IsOfOtherInstance(std::string_view token, const TokenScope& scope) const {
  const std::optional<access::Jwt> jwt = access::Jwt::Parse(token);
  return jwt && NamesOtherInstance(*jwt, scope) && jwt->IsSignedBy(*key_);
}

}  // namespace lockstep::kv
