#include "kv/api/auth/passwords.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/tunable.h"
#include "framework/edge/tls/digest.h"
#include "kv/api/auth/bcrypt.h"
#include "kv/api/errors.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;

// Who is the hundredth waits some six seconds, about as long as a client does.
constexpr size_t kWaitingMax = 100;
constexpr limits::Tunable<size_t> kRememberedMax{"auth.cached_passwords", 10'000, 1, 3};
constexpr size_t kKeyBytes = 32;
// Some two seconds. All logins wait for one comparison, which takes days at bcrypt's highest cost.
constexpr int kAdoptedCostMax = 15;

constexpr Refusal kPasswordTooLong{GrpcCode::kInvalidArgument,
                                   "bcrypt: password length exceeds 72 bytes"};
constexpr Refusal kPasswordHasZero{GrpcCode::kInvalidArgument,
                                   "etcdserver: a password must not have a zero byte"};
constexpr Refusal kPasswordAndHash{GrpcCode::kInvalidArgument,
                                   "etcdserver: give either password or hashedPassword, not both"};
constexpr Refusal kMalformedHash{GrpcCode::kInvalidArgument,
                                 "etcdserver: hashedPassword is not a bcrypt hash in base64"};

}  // namespace

std::string DrawSecret(runtime::Random& random, size_t bytes) {
  std::string secret;
  while (secret.size() < bytes) secret += base::BigEndian64(random.Draw("kv.secret"));
  secret.resize(bytes);
  return secret;
}

Passwords::Passwords(runtime::Environment& environment, int bcrypt_cost)
    : environment_(environment),
      cost_(bcrypt_cost),
      key_(DrawSecret(environment.random, kKeyBytes)) {}

GrpcStatus Passwords::InTurn(Fiber& fiber, MonoTime deadline, absl::FunctionRef<void()> work) {
  if (waiting_ >= kWaitingMax) return ToGrpcStatus(kTooManyRequests);
  ++waiting_;
  const absl::Cleanup leave = [this] { --waiting_; };
  if (!turn_.Acquire(fiber, deadline)) return ToGrpcStatus(kTimedOut);
  const absl::Cleanup release = [this] { turn_.Release(); };
  work();
  return {};
}

GrpcStatus Passwords::Hash(Fiber& fiber, const std::string& password, MonoTime deadline,
                           std::string* hash) {
  if (password.size() > kBcryptPasswordBytesMax) return ToGrpcStatus(kPasswordTooLong);
  if (password.find('\0') != std::string::npos) return ToGrpcStatus(kPasswordHasZero);
  const std::string salt = DrawSecret(environment_.random, kBcryptSaltBytes);
  return InTurn(fiber, deadline, [&] {
    environment_.offload.Run(fiber, runtime::Lane::kGeneral,
                             [&] { *hash = HashPassword(password, cost_, salt); });
  });
}

GrpcStatus Passwords::HashOrAdopt(Fiber& fiber, const std::string& password,
                                  const std::string& given_hash, MonoTime deadline,
                                  std::string* hash) {
  if (given_hash.empty()) return Hash(fiber, password, deadline, hash);
  if (!password.empty()) return ToGrpcStatus(kPasswordAndHash);
  if (!absl::Base64Unescape(given_hash, hash)) return ToGrpcStatus(kMalformedHash);
  const std::optional<int> cost = CostOfHash(*hash);
  if (!cost) return ToGrpcStatus(kMalformedHash);
  if (*cost <= std::max(cost_, kAdoptedCostMax)) return {};
  return {edge::GrpcCode::kInvalidArgument,
          absl::StrCat("etcdserver: hashedPassword has cost ", *cost, ": use at most ",
                       kAdoptedCostMax, ", or raise --bcrypt-cost")};
}

std::string Passwords::Remembrance(const std::string& hash, const std::string& password) const {
  return edge::HmacSha256(key_, hash + password);
}

bool Passwords::Remembers(const std::string& user, const std::string& remembrance) const {
  const auto found = right_.find(user);
  return found != right_.end() && edge::AreEqualSecrets(found->second, remembrance);
}

GrpcStatus Passwords::Compare(Fiber& fiber, const std::string& user, const std::string& password,
                              const std::string& hash, MonoTime deadline, bool* is_right) {
  const std::string remembrance = Remembrance(hash, password);
  *is_right = Remembers(user, remembrance);
  if (*is_right) return {};
  return InTurn(fiber, deadline, [&] {
    // Many clients of one user come at once.
    *is_right = Remembers(user, remembrance);
    if (*is_right) return;
    environment_.offload.Run(fiber, runtime::Lane::kGeneral,
                             [&] { *is_right = MatchesHash(password, hash); });
    if (!*is_right) return;
    if (right_.size() >= kRememberedMax()) right_.clear();
    right_[user] = remembrance;
  });
}

GrpcStatus Passwords::CompareWithNobodys(Fiber& fiber, const std::string& password,
                                         MonoTime deadline) {
  const std::string salt = DrawSecret(environment_.random, kBcryptSaltBytes);
  return InTurn(fiber, deadline, [&] {
    environment_.offload.Run(fiber, runtime::Lane::kGeneral,
                             [&] { static_cast<void>(HashPassword(password, cost_, salt)); });
  });
}

}  // namespace lockstep::kv
