// An input is a JWKS, a line break, and the claims of a token. Neither parser crashes on any of it,
// claims survive signing, and no JWKS accepts a token that a shared secret has signed.
#include <cstdint>
#include <string_view>

#include "framework/access/key_set.h"
#include "framework/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using lockstep::access::Jwt;
  using lockstep::access::KeySet;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const auto secret = lockstep::edge::SignatureKey::Make("HS256", "", "secret").value();
  const auto keys = KeySet::Parse(bytes.substr(0, bytes.find('\n')));
  if (const auto raw = Jwt::Parse(bytes)) CHECK(!raw->IsSignedBy(*secret));
  const std::string_view claims = bytes.substr(bytes.find('\n') + 1);
  const auto jwt = Jwt::Parse(lockstep::access::SignJwt(*secret, claims, "k"));
  if (!jwt) return 0;
  CHECK(jwt->IsSignedBy(*secret));
  CHECK_EQ(jwt->Has("exp"), jwt->Date("exp").has_value());
  CHECK_GE(jwt->Date("exp").value_or(lockstep::WallTime()).ns, 0);
  if (const auto audience = jwt->String("aud")) CHECK(jwt->Lists("aud", *audience));
  if (keys.ok()) CHECK(keys->Check(*jwt) != KeySet::Match::kSigned);
  return 0;
}
