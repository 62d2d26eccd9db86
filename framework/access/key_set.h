// KeySet: the public keys with which an issuer signs its tokens, from a JWKS [RFC 7517].
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_KEY_SET_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_KEY_SET_H_

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/access/jwt.h"

namespace lockstep::access {

class KeySet final {
 public:
  enum class Match { kSigned, kBadSignature, kNoKey };

  // Takes RSA keys of at least 2048 bits, P-256, P-384, P-521 and Ed25519, and skips all others.
  // The result may be empty. INVALID_ARGUMENT: the text is not a JWKS.
  static absl::StatusOr<KeySet> Parse(std::string_view text);

  bool empty() const { return keys_.empty(); }
  // A token without `kid` is tried with every key of its algorithm.
  Match Check(const Jwt& jwt) const;

 private:
  struct Key final {
    std::string id;
    std::unique_ptr<edge::SignatureKey> key;
  };

  std::vector<Key> keys_;
};

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_KEY_SET_H_
