// Jwt: a JSON Web Token in its compact form [RFC 7519], taken apart but not yet trusted.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_JWT_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_JWT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/time.h"
#include "framework/edge/tls/signature.h"

namespace lockstep::access {

// Immutable and cheap to copy. A getter returns nothing for a claim of another type.
//
// A dot in a claim's name is either part of a key or a step into an object, so
// "https://a.example/org.id" finds {"https://a.example/org": {"id": 1}}. If two readings of a name
// find different values, the token has the claim, but no getter returns it.
class Jwt final {
 public:
  // Nothing unless the token has three parts, of which the first two are JSON objects, and `exp`
  // and `nbf` are dates or missing.
  static std::optional<Jwt> Parse(std::string_view token);

  std::optional<std::string> Header(std::string_view name) const;
  bool HasHeader(std::string_view name) const;
  // False also if the header names another algorithm: a token must not choose how it is verified.
  bool IsSignedBy(const edge::SignatureKey& key) const;

  bool Has(std::string_view claim) const;
  std::optional<std::string> String(std::string_view claim) const;
  // A whole number that is not negative.
  std::optional<int64_t> Number(std::string_view claim) const;
  // Whether any reading of the claim is neither true nor "true", which some issuers send.
  bool IsFalse(std::string_view claim) const;
  // Drops fractions of a second.
  std::optional<WallTime> Date(std::string_view claim) const;
  // Whether the claim is this string, or an array that has it.
  bool Lists(std::string_view claim, std::string_view wanted) const;

 private:
  struct Parts;
  explicit Jwt(std::shared_ptr<const Parts> parts) : parts_(std::move(parts)) {}

  std::shared_ptr<const Parts> parts_;
};

// `claims` is a JSON object. An empty `key_id` is left out. REQUIRES: key.can_sign().
std::string SignJwt(const edge::SignatureKey& key, std::string_view claims,
                    std::string_view key_id = {});

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_JWT_H_
