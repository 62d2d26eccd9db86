#include "framework/access/jwt.h"

#include <algorithm>
#include <boost/json.hpp>
#include <cmath>
#include <limits>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace lockstep::access {
namespace {

namespace json = boost::json;

std::optional<std::string> DecodeJwtPart(std::string_view part) {
  std::string bytes;
  if (!absl::WebSafeBase64Unescape({part.data(), part.size()}, &bytes)) return std::nullopt;
  return bytes;
}

std::optional<json::object> ObjectInJwtPart(std::string_view part) {
  boost::system::error_code error;
  json::value value = json::parse(DecodeJwtPart(part).value_or(""), error);
  if (error || !value.is_object()) return std::nullopt;
  return std::move(value.get_object());
}

std::optional<std::string> JwtString(const json::value* value) {
  if (value == nullptr || !value->is_string()) return std::nullopt;
  return std::string(value->get_string());
}

std::optional<int64_t> JwtNumber(const json::value& value) {
  boost::system::error_code error;
  const auto number = value.to_number<int64_t>(error);
  return error || number < 0 ? std::nullopt : std::optional<int64_t>(number);
}

// Visits each member at most once, however many dots the name has.
void CollectJwtClaims(const json::object& object, std::string_view name,
                      std::vector<const json::value*>& found) {
  for (const json::key_value_pair& member : object) {
    const std::string_view key = member.key();
    if (!name.starts_with(key)) continue;
    if (name.size() == key.size()) {
      found.push_back(&member.value());
    } else if (name[key.size()] == '.' && member.value().is_object()) {
      CollectJwtClaims(member.value().get_object(), name.substr(key.size() + 1), found);
    }
  }
}

// No reading is preferred, or whoever can set one claim could override another.
const json::value* FindJwtClaim(const json::object& claims, std::string_view name) {
  std::vector<const json::value*> found;
  CollectJwtClaims(claims, name, found);
  const auto agrees = [&](const json::value* value) { return *value == *found.front(); };
  return !found.empty() && std::ranges::all_of(found, agrees) ? found.front() : nullptr;
}

}  // namespace

struct Jwt::Parts final {
  json::object header;
  json::object claims;
  std::string signed_text;
  std::string signature;
};

std::optional<Jwt> Jwt::Parse(std::string_view token) {
  const size_t first = token.find('.');
  const size_t last = token.rfind('.');
  if (first == std::string_view::npos || first == last) return std::nullopt;
  auto header = ObjectInJwtPart(token.substr(0, first));
  auto claims = ObjectInJwtPart(token.substr(first + 1, last - first - 1));
  auto signature = DecodeJwtPart(token.substr(last + 1));
  if (!header || !claims || !signature) return std::nullopt;
  Jwt jwt(std::make_shared<const Parts>(Parts{*std::move(header), *std::move(claims),
                                              std::string(token.substr(0, last)),
                                              *std::move(signature)}));
  // Otherwise a malformed limit would count as none.
  for (const char* const limit : {"exp", "nbf"}) {
    if (jwt.Has(limit) && !jwt.Date(limit)) return std::nullopt;
  }
  return jwt;
}

std::optional<std::string> Jwt::Header(std::string_view name) const {
  return JwtString(parts_->header.if_contains(name));
}

bool Jwt::HasHeader(std::string_view name) const { return parts_->header.contains(name); }

bool Jwt::IsSignedBy(const edge::SignatureKey& key) const {
  return Header("alg") == key.method() && key.Verify(parts_->signed_text, parts_->signature);
}

bool Jwt::Has(std::string_view claim) const {
  std::vector<const json::value*> found;
  CollectJwtClaims(parts_->claims, claim, found);
  return !found.empty();
}

std::optional<std::string> Jwt::String(std::string_view claim) const {
  return JwtString(FindJwtClaim(parts_->claims, claim));
}

std::optional<int64_t> Jwt::Number(std::string_view claim) const {
  const json::value* const value = FindJwtClaim(parts_->claims, claim);
  return value == nullptr ? std::nullopt : JwtNumber(*value);
}

bool Jwt::IsFalse(std::string_view claim) const {
  std::vector<const json::value*> found;
  CollectJwtClaims(parts_->claims, claim, found);
  return std::ranges::any_of(found, [](const json::value* value) {
    return value->is_bool() ? !value->get_bool() : JwtString(value) != "true";
  });
}

std::optional<WallTime> Jwt::Date(std::string_view claim) const {
  constexpr int64_t kNsPerSecond = 1'000'000'000;
  constexpr int64_t kNsMax = std::numeric_limits<int64_t>::max();
  const json::value* const value = FindJwtClaim(parts_->claims, claim);
  if (value == nullptr) return std::nullopt;
  const auto seconds =
      value->is_double() ? JwtNumber(std::trunc(value->get_double())) : JwtNumber(*value);
  if (!seconds) return std::nullopt;
  return WallTime{*seconds > kNsMax / kNsPerSecond ? kNsMax : *seconds * kNsPerSecond};
}

bool Jwt::Lists(std::string_view claim, std::string_view wanted) const {
  const auto is_wanted = [&](const json::value& value) { return JwtString(&value) == wanted; };
  const json::value* const value = FindJwtClaim(parts_->claims, claim);
  if (value == nullptr) return false;
  return value->is_array() ? std::ranges::any_of(value->get_array(), is_wanted) : is_wanted(*value);
}

std::string SignJwt(const edge::SignatureKey& key, std::string_view claims,
                    std::string_view key_id) {
  json::object header = {{"alg", key.method()}, {"typ", "JWT"}};
  if (!key_id.empty()) header["kid"] = key_id;
  const std::string text = absl::StrCat(absl::WebSafeBase64Escape(json::serialize(header)), ".",
                                        absl::WebSafeBase64Escape({claims.data(), claims.size()}));
  return absl::StrCat(text, ".", absl::WebSafeBase64Escape(key.Sign(text)));
}

}  // namespace lockstep::access
