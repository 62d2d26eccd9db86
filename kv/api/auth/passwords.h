// Passwords: makes hashes of new ones and compares, without keeping others waiting.
#ifndef LOCKSTEP_KV_API_AUTH_PASSWORDS_H_
#define LOCKSTEP_KV_API_AUTH_PASSWORDS_H_

#include <cstddef>
#include <map>
#include <string>

#include "absl/functional/function_ref.h"
#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_types.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/environment.h"
#include "framework/runtime/random.h"

namespace lockstep::kv {

// So many bytes that nobody can guess.
std::string DrawSecret(runtime::Random& random, size_t bytes);

// One hash is made at a time, on a thread of the pool, which the store needs, too. Who comes when
// too many wait is refused. A password that was right is known again at once, by a keyed hash that
// is forgotten with the process and does not fit a new password's.
// Borrows the environment. Methods suspend.
class Passwords final {
 public:
  Passwords(runtime::Environment& environment, int bcrypt_cost);
  Passwords(const Passwords&) = delete;
  Passwords& operator=(const Passwords&) = delete;

  // bcrypt's text for a new password. Refuses those of which bcrypt would see a part only.
  edge::GrpcStatus Hash(Fiber& fiber, const std::string& password, MonoTime deadline,
                        std::string* hash);
  // The same for a request that may bring its own hash in base64, as etcd's hashedPassword.
  edge::GrpcStatus HashOrAdopt(Fiber& fiber, const std::string& password,
                               const std::string& given_hash, MonoTime deadline, std::string* hash);
  // Whether it is the user's password, whose hash is given.
  edge::GrpcStatus Compare(Fiber& fiber, const std::string& user, const std::string& password,
                           const std::string& hash, MonoTime deadline, bool* is_right);
  // Takes as long as if there were such a user.
  edge::GrpcStatus CompareWithNobodys(Fiber& fiber, const std::string& password, MonoTime deadline);

 private:
  // Runs the work when it is its turn.
  edge::GrpcStatus InTurn(Fiber& fiber, MonoTime deadline, absl::FunctionRef<void()> work);
  std::string Remembrance(const std::string& hash, const std::string& password) const;
  bool Remembers(const std::string& user, const std::string& remembrance) const;

  runtime::Environment& environment_;
  int cost_;
  std::string key_;                           // drawn at the start
  std::map<std::string, std::string> right_;  // by user
  fiber::Semaphore turn_{1};
  size_t waiting_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_AUTH_PASSWORDS_H_
