#include "framework/access/key_set.h"

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace lockstep::access {
namespace {

constexpr size_t kJwksKeysMax = 100;
constexpr size_t kRsaBytesMin = 256;
constexpr size_t kRsaBytesMax = 1024;

struct JwkCurve final {
  std::string_view name;
  const char* method;
  const char* algorithm;  // the content of its AlgorithmIdentifier [RFC 5480, 8410], in hexadecimal
};
constexpr JwkCurve kJwkCurves[] = {{"P-256", "ES256", "06072a8648ce3d020106082a8648ce3d030107"},
                                   {"P-384", "ES384", "06072a8648ce3d020106052b81040022"},
                                   {"P-521", "ES512", "06072a8648ce3d020106052b81040023"},
                                   {"Ed25519", "EdDSA", "06032b6570"}};
constexpr char kRsaAlgorithm[] = "06092a864886f70d0101010500";

std::string JwkText(const boost::json::object& jwk, const char* name) {
  const boost::json::value* const value = jwk.if_contains(name);
  return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
}

// Empty if it is missing, malformed or longer than any key.
std::string JwkBytes(const boost::json::object& jwk, const char* name) {
  std::string bytes;
  const bool is_decoded = absl::WebSafeBase64Unescape(JwkText(jwk, name), &bytes);
  return is_decoded && bytes.size() <= kRsaBytesMax + 1 ? bytes : "";
}

// REQUIRES: the content has less than 64 KiB.
std::string Der(char tag, const std::string& content) {
  const size_t size = content.size();
  std::string bytes(1, tag);
  if (size >= 0x80) bytes.push_back(size >= 0x100 ? '\x82' : '\x81');
  if (size >= 0x100) bytes.push_back(static_cast<char>(size >> 8));
  bytes.push_back(static_cast<char>(size & 0xff));
  return bytes + content;
}

std::string WithoutLeadingZeros(const std::string& number) {
  return number.substr(std::min(number.find_first_not_of('\0'), number.size()));
}

std::string DerInteger(const std::string& number) {
  const bool looks_negative = number.empty() || static_cast<unsigned char>(number[0]) >= 0x80;
  return Der('\x02', looks_negative ? '\0' + number : number);
}

std::string PublicKeyPem(const char* algorithm, const std::string& key) {
  constexpr size_t kLineBytes = 64;
  const std::string text = absl::Base64Escape(
      Der('\x30', Der('\x30', absl::HexStringToBytes(algorithm)) + Der('\x03', '\0' + key)));
  std::string pem = "-----BEGIN PUBLIC KEY-----\n";
  for (size_t at = 0; at < text.size(); at += kLineBytes)
    absl::StrAppend(&pem, text.substr(at, kLineBytes), "\n");
  return pem + "-----END PUBLIC KEY-----\n";
}

struct JwkPublicKey final {
  std::string pem;
  std::vector<std::string> methods;  // that fit its type; none: it is not usable
};

JwkPublicKey PublicKeyOfJwk(const boost::json::object& jwk) {
  const std::string type = JwkText(jwk, "kty");
  if (type == "RSA") {
    const std::string modulus = WithoutLeadingZeros(JwkBytes(jwk, "n"));
    const std::string exponent = WithoutLeadingZeros(JwkBytes(jwk, "e"));
    if (modulus.size() < kRsaBytesMin || exponent.empty() || exponent == "\x01") return {};
    return {PublicKeyPem(kRsaAlgorithm, Der('\x30', DerInteger(modulus) + DerInteger(exponent))),
            {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}};
  }
  if (type != "EC" && type != "OKP") return {};
  const std::string x = JwkBytes(jwk, "x");
  const std::string point = type == "EC" ? '\x04' + x + JwkBytes(jwk, "y") : x;
  for (const JwkCurve& curve : kJwkCurves) {
    if (curve.name == JwkText(jwk, "crv"))
      return {PublicKeyPem(curve.algorithm, point), {curve.method}};
  }
  return {};
}

}  // namespace

absl::StatusOr<KeySet> KeySet::Parse(std::string_view text) {
  boost::system::error_code error;
  const boost::json::value whole = boost::json::parse(text, error);
  const auto* const list = whole.is_object() ? whole.get_object().if_contains("keys") : nullptr;
  if (list == nullptr || !list->is_array())
    return absl::InvalidArgumentError("it is not a JWKS, a JSON object with the array \"keys\"");
  if (list->get_array().size() > kJwksKeysMax)
    return absl::InvalidArgumentError(absl::StrCat("it has more than ", kJwksKeysMax, " keys"));
  KeySet set;
  for (const boost::json::value& entry : list->get_array()) {
    const boost::json::object* const jwk = entry.if_object();
    if (jwk == nullptr || (jwk->contains("use") && JwkText(*jwk, "use") != "sig")) continue;
    const JwkPublicKey found = PublicKeyOfJwk(*jwk);
    for (const std::string& method : found.methods) {
      if (jwk->contains("alg") && JwkText(*jwk, "alg") != method) continue;
      auto key = edge::SignatureKey::Make(method, found.pem, "");
      if (key.ok()) set.keys_.push_back({JwkText(*jwk, "kid"), *std::move(key)});
    }
  }
  return set;
}

KeySet::Match KeySet::Check(const Jwt& jwt) const {
  const std::optional<std::string> id = jwt.Header("kid");
  Match match = Match::kNoKey;
  for (const Key& one : keys_) {
    if (id && *id != one.id) continue;
    if (jwt.IsSignedBy(*one.key)) return Match::kSigned;
    // Without an id, the token may be of a key that is newer than this set.
    if (id) match = Match::kBadSignature;
  }
  return match;
}

}  // namespace lockstep::access
