#include "kv/api/auth/tokens.h"

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "framework/base/bytes.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::kv {
namespace {

constexpr size_t kMacBytes = 16;
constexpr size_t kSecondsBytes = 8;
constexpr int64_t kNanosecondsPerSecond = 1'000'000'000;

std::string MacOf(std::string_view signed_part, uint64_t revision, std::string_view key) {
  return edge::HmacSha256(key, base::BigEndian64(revision) + std::string(signed_part))
      .substr(0, kMacBytes);
}

}  // namespace

std::string MakeToken(const TokenClaims& claims, std::string_view key) {
  const auto seconds = static_cast<uint64_t>(claims.until.ns / kNanosecondsPerSecond);
  const std::string signed_part = base::BigEndian64(seconds) + claims.user;
  const std::string bytes = MacOf(signed_part, claims.revision, key) + signed_part;
  return absl::StrCat(absl::WebSafeBase64Escape(bytes), ".", claims.revision);
}

std::optional<TokenClaims> ReadToken(std::string_view token, std::string_view key) {
  const size_t dot = token.rfind('.');
  if (key.empty() || dot == std::string_view::npos) return std::nullopt;
  TokenClaims claims;
  std::string bytes;
  const std::string_view digits = token.substr(dot + 1);
  if (!absl::SimpleAtoi(absl::string_view(digits.data(), digits.size()), &claims.revision) ||
      !absl::WebSafeBase64Unescape(absl::string_view(token.data(), dot), &bytes) ||
      bytes.size() < kMacBytes + kSecondsBytes) {
    return std::nullopt;
  }
  const std::string_view signed_part = std::string_view(bytes).substr(kMacBytes);
  const std::string mac = MacOf(signed_part, claims.revision, key);
  if (!edge::AreEqualSecrets(mac, std::string_view(bytes).substr(0, kMacBytes))) {
    return std::nullopt;
  }
  const uint64_t seconds = base::ReadBigEndian(signed_part.substr(0, kSecondsBytes));
  claims.until = {static_cast<int64_t>(seconds) * kNanosecondsPerSecond};
  claims.user = std::string(signed_part.substr(kSecondsBytes));
  return claims;
}

}  // namespace lockstep::kv
