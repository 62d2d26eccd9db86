#include "kv/api/auth/json_tokens.h"

#include <boost/json.hpp>
#include <cmath>
#include <limits>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace lockstep::kv {
namespace {

namespace json = boost::json;

constexpr int64_t kNsPerSecond = 1'000'000'000;
constexpr int64_t kSecondsMax = std::numeric_limits<int64_t>::max() / kNsPerSecond;

// Nothing if the part is no JSON object.
std::optional<json::object> ReadPart(std::string_view part) {
  std::string text;
  if (!absl::WebSafeBase64Unescape(absl::string_view(part.data(), part.size()), &text)) {
    return std::nullopt;
  }
  boost::system::error_code error;
  json::value value = json::parse(text, error);
  if (error || !value.is_object()) return std::nullopt;
  return std::move(value.get_object());
}

std::optional<int64_t> NumberOf(const json::object& object, const char* name) {
  const json::value* const value = object.if_contains(name);
  if (value == nullptr || !value->is_number()) return std::nullopt;
  boost::system::error_code error;
  const auto number = value->to_number<int64_t>(error);
  return error || number < 0 ? std::nullopt : std::optional<int64_t>(number);
}

WallTime InstantOf(int64_t seconds) {
  return {seconds > kSecondsMax ? std::numeric_limits<int64_t>::max() : seconds * kNsPerSecond};
}

// [RFC 7519 2] A NumericDate may have a fraction. etcd drops it, too.
std::optional<int64_t> DateOf(const json::object& object, const char* name) {
  const json::value* const value = object.if_contains(name);
  if (value == nullptr || !value->is_double()) return NumberOf(object, name);
  return NumberOf({{name, std::trunc(value->get_double())}}, name);
}

// A claim that is there and is no number would be passed over.
bool IsDateOrMissing(const json::object& object, const char* name) {
  return !object.contains(name) || DateOf(object, name).has_value();
}

bool HasScope(const json::object& claims, const TokenScope& scope) {
  const json::value* const keyspace = claims.if_contains("keyspace");
  if (scope.keyspace.empty()) return keyspace == nullptr || *keyspace == "main";
  const json::value* const instance = claims.if_contains("instance");
  return keyspace != nullptr && *keyspace == scope.keyspace.c_str() &&
         (instance == nullptr || *instance == scope.instance.c_str());
}

}  // namespace

std::string JsonTokens::Make(const std::string& user, uint64_t revision, WallTime now,
                             const TokenScope& scope) const {
  const json::object header = {{"alg", key_->method()}, {"typ", "JWT"}};
  json::object claims = {
      {"exp", (now + ttl_).ns / kNsPerSecond}, {"revision", revision}, {"username", user}};
  if (!scope.keyspace.empty()) {
    claims["keyspace"] = scope.keyspace;
    claims["instance"] = scope.instance;
  }
  const std::string text = absl::StrCat(absl::WebSafeBase64Escape(json::serialize(header)), ".",
                                        absl::WebSafeBase64Escape(json::serialize(claims)));
  return absl::StrCat(text, ".", absl::WebSafeBase64Escape(key_->Sign(text)));
}

std::optional<TokenClaims> JsonTokens::Read(std::string_view token, WallTime now,
                                            const TokenScope& scope) const {
  const size_t first = token.find('.');
  const size_t last = token.rfind('.');
  if (first == std::string_view::npos || first == last) return std::nullopt;
  const std::optional<json::object> header = ReadPart(token.substr(0, first));
  // A token must not choose how it is verified.
  if (!header || !header->contains("alg") || header->at("alg") != key_->method().c_str()) {
    return std::nullopt;
  }
  std::string signature;
  if (!absl::WebSafeBase64Unescape(
          absl::string_view(token.data() + last + 1, token.size() - last - 1), &signature) ||
      !key_->Verify(token.substr(0, last), signature)) {
    return std::nullopt;
  }
  const std::optional<json::object> said = ReadPart(token.substr(first + 1, last - first - 1));
  if (!said || !HasScope(*said, scope) || !IsDateOrMissing(*said, "exp") ||
      !IsDateOrMissing(*said, "nbf")) {
    return std::nullopt;
  }
  const json::value* const user = said->if_contains("username");
  const std::optional<int64_t> revision = NumberOf(*said, "revision");
  if (user == nullptr || !user->is_string() || !revision) return std::nullopt;
  if (now < InstantOf(DateOf(*said, "nbf").value_or(0))) return std::nullopt;
  TokenClaims claims;
  claims.user = std::string(user->get_string());
  claims.revision = static_cast<uint64_t>(*revision);
  if (const auto seconds = DateOf(*said, "exp")) {
    // (Zero would be for ever.)
    claims.until = *seconds == 0 ? WallTime{1} : InstantOf(*seconds);
  }
  return claims;
}

}  // namespace lockstep::kv
