// SignatureKey: signs bytes, and tells whether they were signed, as JSON Web Tokens are (RFC 7518).
#ifndef LOCKSTEP_FRAMEWORK_EDGE_TLS_SIGNATURE_H_
#define LOCKSTEP_FRAMEWORK_EDGE_TLS_SIGNATURE_H_

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

struct evp_pkey_st;

namespace lockstep::edge {

// Immutable.
class SignatureKey final {
 public:
  // `method`: HS, RS, PS or ES and 256, 384 or 512, or EdDSA. For HS, `private_key` is the secret
  // as it is. For the others the keys are PEM, the public one also as a certificate; one of them is
  // enough, and if both are there they belong together. INVALID_ARGUMENT says what is wrong.
  static absl::StatusOr<std::unique_ptr<SignatureKey>> Make(std::string_view method,
                                                            const std::string& public_key,
                                                            const std::string& private_key);
  SignatureKey(const SignatureKey&) = delete;
  SignatureKey& operator=(const SignatureKey&) = delete;
  ~SignatureKey();

  const std::string& method() const { return method_; }
  // Without a private key, signatures can be compared only.
  bool can_sign() const { return can_sign_; }
  // REQUIRES: can_sign().
  std::string Sign(std::string_view bytes) const;
  bool Verify(std::string_view bytes, std::string_view signature) const;

 private:
  SignatureKey() = default;
  absl::Status Load(const std::string& public_key, const std::string& private_key);
  bool IsOfItsMethod() const;
  // As OpenSSL writes signatures. False: the key is too short for the method.
  bool SignWithKey(std::string_view bytes, std::string* signature) const;
  bool is_elliptic() const { return method_[0] == 'E' && method_[1] == 'S'; }
  // Bytes of each half of an ES signature.
  size_t half_bytes() const;

  std::string method_;
  std::string secret_;          // of HS
  evp_pkey_st* key_ = nullptr;  // of the others
  bool can_sign_ = false;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_TLS_SIGNATURE_H_
