// bcrypt, as etcd stores passwords: "$2a$10$" and 53 letters of salt and hash.
//
// Only the first 72 bytes of a password count, and none behind a zero byte.
#ifndef LOCKSTEP_KV_API_AUTH_BCRYPT_H_
#define LOCKSTEP_KV_API_AUTH_BCRYPT_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace lockstep::kv {

inline constexpr size_t kBcryptPasswordBytesMax = 72;
inline constexpr size_t kBcryptSaltBytes = 16;
// The time doubles with each step: 10 takes some 60 ms.
inline constexpr int kBcryptCostMin = 4;
inline constexpr int kBcryptCostMax = 31;
inline constexpr int kBcryptCostDefault = 10;

// The cost that a hash was made with. Nothing: it is not a bcrypt hash.
std::optional<int> CostOfHash(std::string_view hash);

// Both keep a processor busy: not for the loop of a shard.
// REQUIRES: a cost between the two, kBcryptSaltBytes of entropy.
std::string HashPassword(std::string_view password, int cost, std::string_view salt);
// False also if the hash is none of bcrypt's, or the password has a zero byte that would count.
bool MatchesHash(std::string_view password, std::string_view hash);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_AUTH_BCRYPT_H_
