// JsonTokens: JSON Web Tokens as etcd's (--auth-token jwt), so that others may make or read them.
//
//   {"exp": seconds since 1970, "revision": of users and roles, "username": ...}
//
// All keyspaces of a node share the signing key, and it outlasts a restore. So a token also has the
// claim "lockstep_instance", or in a further keyspace "keyspace" and "instance".
#ifndef LOCKSTEP_KV_API_AUTH_JSON_TOKENS_H_
#define LOCKSTEP_KV_API_AUTH_JSON_TOKENS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "framework/base/time.h"
#include "framework/edge/tls/signature.h"
#include "kv/api/auth/tokens.h"

namespace lockstep::kv {

// Where a token is valid.
struct TokenScope final {
  std::string keyspace;  // "": the main one
  // Tells apart keyspaces that have had the same name, and a restored one from its original. An
  // external issuer may omit this claim.
  std::string instance;
};

// Immutable.
class JsonTokens final {
 public:
  JsonTokens(std::unique_ptr<const edge::SignatureKey> key, Duration ttl)
      : key_(std::move(key)), ttl_(ttl) {}

  // Without a private key tokens are read only.
  bool can_make() const { return key_->can_sign(); }
  // REQUIRES: can_make().
  std::string Make(const std::string& user, uint64_t revision, WallTime now,
                   const TokenScope& scope = {}) const;
  // Nothing: it was not signed with the key, is not good yet, has another scope, or does not say
  // whose it is. The caller looks whether it is good still.
  std::optional<TokenClaims> Read(std::string_view token, WallTime now,
                                  const TokenScope& scope = {}) const;
  // Whether it was signed with the key, and names an instance that is not that of `scope`.
  bool IsOfOtherInstance(std::string_view token, const TokenScope& scope) const;

 private:
  std::unique_ptr<const edge::SignatureKey> key_;
  Duration ttl_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_AUTH_JSON_TOKENS_H_
