#include "kv/api/auth/bcrypt.h"

#include <crypt.h>

#include <algorithm>
#include <memory>

#include "absl/strings/ascii.h"
#include "framework/base/check.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::kv {
namespace {

// Go calls the right algorithm "2a". libxcrypt has a "2a" that protects hashes of an old bug of its
// own, and calls the right one "2b".
constexpr std::string_view kGoPrefix = "$2a$";
constexpr std::string_view kLibraryPrefix = "$2b$";
// The same algorithm, as htpasswd and PHP name it.
constexpr std::string_view kPhpPrefix = "$2y$";
constexpr size_t kPrefixBytes = kGoPrefix.size();
constexpr size_t kHashBytes = 60;

// "" if `setting` is none of bcrypt's.
std::string Crypt(std::string_view password, const std::string& setting) {
  const std::string phrase(password.substr(0, kBcryptPasswordBytesMax));
  const auto work = std::make_unique<crypt_data>();
  const char* const hash = crypt_r(phrase.c_str(), setting.c_str(), work.get());
  // What begins with '*' is an error.
  return hash == nullptr || hash[0] == '*' ? std::string() : std::string(hash);
}

}  // namespace

std::optional<int> CostOfHash(std::string_view hash) {
  if (hash.size() != kHashBytes) return std::nullopt;
  const std::string_view prefix = hash.substr(0, kPrefixBytes);
  if (prefix != kGoPrefix && prefix != kLibraryPrefix && prefix != kPhpPrefix) return std::nullopt;
  hash.remove_prefix(kPrefixBytes);
  const auto is_letter = [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '/'; };
  if (!std::ranges::all_of(hash.substr(0, 2), absl::ascii_isdigit) || hash[2] != '$' ||
      !std::ranges::all_of(hash.substr(3), is_letter)) {
    return std::nullopt;
  }
  const int cost = (hash[0] - '0') * 10 + (hash[1] - '0');
  return cost >= kBcryptCostMin && cost <= kBcryptCostMax ? std::optional(cost) : std::nullopt;
}

std::string HashPassword(std::string_view password, int cost, std::string_view salt) {
  CHECK(cost >= kBcryptCostMin && cost <= kBcryptCostMax);
  CHECK_EQ(salt.size(), kBcryptSaltBytes);
  char setting[CRYPT_GENSALT_OUTPUT_SIZE];
  const char* const made =
      crypt_gensalt_rn(std::string(kLibraryPrefix).c_str(), static_cast<unsigned long>(cost),
                       salt.data(), static_cast<int>(salt.size()), setting, sizeof(setting));
  CHECK(made != nullptr) << "libcrypt lacks bcrypt";
  std::string hash = Crypt(password, made);
  CHECK_EQ(hash.size(), kHashBytes);
  return hash.replace(0, kPrefixBytes, kGoPrefix);
}

bool MatchesHash(std::string_view password, std::string_view hash) {
  if (!CostOfHash(hash)) return false;
  if (password.substr(0, kBcryptPasswordBytesMax).find('\0') != std::string_view::npos) {
    return false;
  }
  std::string setting(hash);
  setting.replace(0, kPrefixBytes, kLibraryPrefix);
  const std::string made = Crypt(password, setting);
  return edge::AreEqualSecrets(made, setting);
}

}  // namespace lockstep::kv
