// --auth-token: what users get for their passwords, as etcd's flag says it:
//
//   simple
//   jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m
#ifndef LOCKSTEP_KV_AUTH_TOKEN_FLAG_H_
#define LOCKSTEP_KV_AUTH_TOKEN_FLAG_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "kv/api/auth/json_tokens.h"

namespace lockstep::kv {

struct AuthTokenFlag final {
  bool is_json = false;  // the rest counts then
  std::string sign_method;
  std::string public_key_file;   // "": none
  std::string private_key_file;  // "": none
  Duration ttl = Seconds(300);
};

// INVALID_ARGUMENT says what is wrong. Options that etcd does not know are passed over, as there.
absl::StatusOr<AuthTokenFlag> ParseAuthToken(const std::string& text);

// With what stands in the files. INVALID_ARGUMENT: they hold no such keys.
absl::StatusOr<std::shared_ptr<const JsonTokens>> MakeJsonTokens(const AuthTokenFlag& flag,
                                                                 const std::string& public_key,
                                                                 const std::string& private_key);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_AUTH_TOKEN_FLAG_H_
