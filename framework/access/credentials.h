// What clients show to prove who they are.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_CREDENTIALS_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_CREDENTIALS_H_

#include <string>
#include <string_view>

#include "absl/strings/string_view.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::access {

// Borrows from the request.
struct Credentials final {
  absl::string_view token;        // "": none
  absl::string_view client_name;  // that its certificate proves; "": none
};

// The token in the value of an Authorization header, or `otherwise` if its scheme is not Bearer.
// [RFC 6750 2.1]
absl::string_view BearerToken(absl::string_view authorization, absl::string_view otherwise = {});
std::string_view BearerToken(const edge::HttpRequest& request);
// Its duration tells nothing about the secret. An empty secret matches nothing.
bool MatchesSecret(std::string_view token, std::string_view secret);
// Tells tokens apart in logs: the first 6 bytes of the SHA-256, in hexadecimal.
std::string TokenHint(absl::string_view token);
// The status 401, which asks for a bearer token.
edge::HttpResponse Unauthorized(std::string text);

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_CREDENTIALS_H_
