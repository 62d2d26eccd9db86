#include "framework/backups/s3/credentials.h"

#include <algorithm>

#include "absl/strings/ascii.h"

namespace lockstep::backups {
namespace {

// An instance has its next keys at least this long before the old ones expire.
constexpr Duration kRenewalLead = Seconds(300);
constexpr Duration kRenewalPauseMin = Seconds(1);
constexpr Duration kFailedRenewalPause = Seconds(10);

}  // namespace

bool S3Keys::IsUsable() const {
  return !access_key.empty() && !secret_key.empty() &&
         std::ranges::all_of(access_key + session_token, absl::ascii_isgraph);
}

absl::StatusOr<S3Keys> S3Credentials::Get(Fiber& fiber) {
  if (keys_ && (!source_ || fiber.now() < renew_at_)) return *keys_;
  const MonoTime asked = fiber.now();
  absl::StatusOr<IssuedKeys> issued = source_(fiber);
  if (issued.ok()) {
    const Duration life = issued->lifetime;
    renew_at_ = asked + std::max({life - kRenewalLead, life / 2, kRenewalPauseMin});
    return keys_.emplace(std::move(issued->keys));
  }
  if (!keys_) return issued.status();
  renew_at_ = fiber.now() + kFailedRenewalPause;
  return *keys_;
}

bool S3Credentials::Discard() {
  if (!source_) return false;
  keys_.reset();
  return true;
}

}  // namespace lockstep::backups
