#include "kv/api/auth/json_tokens.h"

#include <algorithm>
#include <boost/json.hpp>

#include "framework/access/jwt.h"

namespace lockstep::kv {
namespace {

bool HasScope(const access::Jwt& jwt, const TokenScope& scope) {
  if (scope.keyspace.empty()) return !jwt.Has("keyspace") || jwt.String("keyspace") == "main";
  return jwt.String("keyspace") == scope.keyspace &&
         (!jwt.Has("instance") || jwt.String("instance") == scope.instance);
}

}  // namespace

std::string JsonTokens::Make(const std::string& user, uint64_t revision, WallTime now,
                             const TokenScope& scope) const {
  boost::json::object claims = {
      {"exp", (now + ttl_).ns / 1'000'000'000}, {"revision", revision}, {"username", user}};
  if (!scope.keyspace.empty()) {
    claims["keyspace"] = scope.keyspace;
    claims["instance"] = scope.instance;
  }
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

}  // namespace lockstep::kv
