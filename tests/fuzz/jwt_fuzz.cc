// An input is a JWKS, a line break, and the claims of a token. Neither parser crashes on any of it,
// claims survive signing, a nested claim is found unless its name is ambiguous, and no JWKS accepts
// a token that a shared secret has signed.
#include <boost/json.hpp>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "framework/access/key_set.h"
#include "framework/base/check.h"

namespace {

using Readings = std::map<std::string, std::vector<boost::json::value>>;

void AddReadings(const boost::json::object& object, const std::string& prefix, Readings& readings) {
  for (const auto& member : object) {
    const std::string name = prefix + std::string(member.key());
    readings[name].push_back(member.value());
    if (member.value().is_object()) AddReadings(member.value().get_object(), name + ".", readings);
  }
}

void CheckNames(const lockstep::access::Jwt& jwt, std::string_view claims) {
  Readings readings;
  AddReadings(boost::json::parse(claims).as_object(), "", readings);
  for (const auto& [name, values] : readings) {
    CHECK(jwt.Has(name));
    for (const std::string& near : {name + ".", name + "a", name.substr(0, name.size() / 2)})
      CHECK_EQ(jwt.Has(near), readings.contains(near));
    bool is_one_string = values[0].is_string();
    for (const boost::json::value& value : values) is_one_string &= value == values[0];
    const auto found = jwt.String(name);
    CHECK_EQ(found.has_value(), is_one_string);
    if (found) CHECK(*found == std::string_view(values[0].get_string()));
  }
}

}  // namespace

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
  CheckNames(*jwt, claims);
  if (keys.ok()) CHECK(keys->Check(*jwt) != KeySet::Match::kSigned);
  return 0;
}
