// S3Credentials: the keys that sign S3 requests, renewed before they expire.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_S3_CREDENTIALS_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_S3_CREDENTIALS_H_

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::backups {

struct S3Keys final {
  std::string access_key{};
  std::string secret_key{};
  std::string session_token{};

  // Whether both keys are there, and what goes into headers is fit for them.
  bool IsUsable() const;
};

struct IssuedKeys final {
  S3Keys keys;
  Duration lifetime{0};  // from now
};

// Suspends. UNAVAILABLE: worth another attempt. Errors contain no secret.
using KeySource = std::function<absl::StatusOr<IssuedKeys>(Fiber&)>;

// Counts lifetimes on the monotonic clock. Used by one fiber at a time.
class S3Credentials final {
 public:
  explicit S3Credentials(S3Keys fixed = {}) : keys_(std::move(fixed)) {}
  explicit S3Credentials(KeySource source) : source_(std::move(source)) {}

  // Renews the keys five minutes before they expire, or at half of a shorter life. While that
  // fails, the old ones stay in use until S3 refuses them. Suspends.
  absl::StatusOr<S3Keys> Get(Fiber& fiber);
  // After S3 has refused the keys. False if there can be no others.
  bool Discard();

 private:
  KeySource source_;
  std::optional<S3Keys> keys_;
  MonoTime renew_at_;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_S3_CREDENTIALS_H_
