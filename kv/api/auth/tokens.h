// Tokens: what a client shows after it has shown its password once.
//
// A token says whose it is and when it was given, and nobody makes one without the key. The key is
// part of the replicated state: a token is good on every member, also after restarts. It says the
// revision of users and roles at which the password was right, so it ends with the password.
//
//   base64url(mac:16  until:8  name) "." revision     (until: seconds since 1970, 0: for ever)
#ifndef LOCKSTEP_KV_API_AUTH_TOKENS_H_
#define LOCKSTEP_KV_API_AUTH_TOKENS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/time.h"

namespace lockstep::kv {

// What a token says, once it is proven.
struct TokenClaims final {
  std::string user;
  uint64_t revision = 0;
  WallTime until;  // zero: for ever
};

// (`until` counts in whole seconds.)
std::string MakeToken(const TokenClaims& claims, std::string_view key);
// Nothing: it was not made with the key.
std::optional<TokenClaims> ReadToken(std::string_view token, std::string_view key);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_AUTH_TOKENS_H_
