#include "framework/access/credentials.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::access {

absl::string_view BearerToken(absl::string_view authorization, absl::string_view otherwise) {
  constexpr absl::string_view kScheme = "Bearer ";
  if (authorization.empty() || !absl::StartsWithIgnoreCase(authorization, kScheme))
    return otherwise;
  return absl::StripLeadingAsciiWhitespace(authorization.substr(kScheme.size()));
}

std::string_view BearerToken(const edge::HttpRequest& request) {
  const std::string_view header = request.headers.Find("Authorization").value_or("");
  const absl::string_view token = BearerToken(absl::string_view(header.data(), header.size()), "");
  return {token.data(), token.size()};
}

bool MatchesSecret(std::string_view token, std::string_view secret) {
  // Comparing hashes also hides the length.
  return !secret.empty() && edge::AreEqualSecrets(edge::Sha256(token), edge::Sha256(secret));
}

std::string TokenHint(absl::string_view token) {
  return absl::BytesToHexString(edge::Sha256(std::string(token)).substr(0, 6));
}

edge::HttpResponse Unauthorized(std::string text) {
  edge::HttpResponse refusal = edge::PlainText(401, std::move(text));
  refusal.headers.Add("WWW-Authenticate", "Bearer");
  return refusal;
}

}  // namespace lockstep::access
