// JwtVerifier: accepts the tokens of one issuer, whose keys it fetches from a JWKS URL.
//
// It fetches at the start, every `refresh`, and when a token names an unknown key, but at most once
// a second. While the key server is away, the last keys stay in use.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_JWT_VERIFIER_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_JWT_VERIFIER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/access/key_set.h"
#include "framework/edge/http/http_url.h"
#include "framework/edge/http/outside_route.h"
#include "framework/edge/http/proxy.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/environment.h"
#include "lockstep/health.h"

namespace lockstep::access {

struct JwtIssuer final {
  edge::HttpUrl keys{};
  std::string name{};      // the claim `iss`
  std::string audience{};  // which `audience_claim` must list; unless "aud", several with commas
  Duration refresh = Seconds(300);
  std::string trusted_pem{};  // for https
  edge::ProxySettings proxies{};
  std::string audience_claim = "aud";
};

// Borrows the environment, and the network that reaches the key server.
class JwtVerifier final {
 public:
  JwtVerifier(runtime::Environment& environment, runtime::Network& network, JwtIssuer issuer);

  // UNAUTHENTICATED says what is wrong with the token. UNAVAILABLE: its key is unknown, and the key
  // server is away. Suspends while it looks for an unknown key.
  absl::Status Verify(Fiber& fiber, const Jwt& jwt);
  // Whether the issuer has signed it for this audience with a current key. Its times are ignored.
  bool WasIssued(const Jwt& jwt) const;
  // Reports a key server that is away.
  void Examine(std::vector<Condition>& conditions) const;

 private:
  bool IsForAudience(const Jwt& jwt) const;
  absl::Status CheckClaims(const Jwt& jwt) const;
  void KeepKeysFresh(Fiber& fiber);
  absl::Status Fetch(Fiber& fiber);

  runtime::Environment& environment_;
  runtime::Network& network_;
  const JwtIssuer issuer_;
  std::unique_ptr<edge::OutsideRoute> route_;  // from the first fetch on
  KeySet keys_;
  absl::Status failure_;  // of the last fetch
  uint64_t started_ = 0;  // fetches, as the next
  uint64_t ended_ = 0;
  fiber::Event wanted_;
  fiber::WaitQueue fetched_;
  fiber::Scope worker_;  // last: its fiber uses all of the above
};

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_JWT_VERIFIER_H_
