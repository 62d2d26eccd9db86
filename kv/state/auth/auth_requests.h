// What commands and queries about users and roles are, and who may ask.
//
//   kAuth       op:1  the etcd request (of kMakeTokenKey: the key)
//   kAuthFacts  op:1  the etcd request (of kPassword: the user's name)
//
// Passwords never come here, only what bcrypt made of them.
#ifndef LOCKSTEP_KV_STATE_AUTH_AUTH_REQUESTS_H_
#define LOCKSTEP_KV_STATE_AUTH_AUTH_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/auth/auth_book.h"
#include "kv/state/auth/auth_checks.h"
#include "kv/state/command.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {

enum class AuthOp : uint8_t {
  // Commands: AuthEnableRequest and so on. They answer a header alone.
  kEnable = 1,
  kDisable = 2,
  kUserAdd = 3,  // with hashedPassword instead of password
  kUserDelete = 4,
  kUserChangePassword = 5,  // likewise
  kUserGrantRole = 6,
  kUserRevokeRole = 7,
  kRoleAdd = 8,
  kRoleDelete = 9,
  kRoleGrantPermission = 10,
  kRoleRevokePermission = 11,
  kMakeTokenKey = 12,  // of a member; the first one counts
  // Queries that clients have: AuthUserGetRequest and so on.
  kUserGet = 32,
  kUserList = 33,
  kRoleGet = 34,
  kRoleList = 35,
  // Queries of the services.
  kFacts = 48,     // nothing; answers AuthFacts
  kPassword = 49,  // a name; answers a PasswordFacts
  kMayRead = 50,   // RangeRequest; refuses who may not read that range, answers nothing
  kIsUser = 51,    // nothing; refuses who is no user, answers nothing
  kIsRoot = 52,    // nothing; refuses who lacks the role root, answers nothing
};

std::string EncodeAuthRequest(AuthOp op, std::string_view serialized_request);

// Never leaves the process.
struct AuthFacts final {
  bool is_on = false;
  uint64_t revision = 0;
  std::string token_key;

  std::string Encode() const;
  static std::optional<AuthFacts> Decode(std::string_view bytes);
};
struct PasswordFacts final {
  bool is_known = false;  // there is such a user
  bool has_no_password = false;
  uint64_t revision = 0;  // a token that is given for this password names it
  std::string hash;       // bcrypt's

  std::string Encode() const;
  static std::optional<PasswordFacts> Decode(std::string_view bytes);
};

// What the users and their rights say against a command, once they count; nothing before. Suspends
// for leases only, whose keys are in the view.
absl::StatusOr<Verdict> CheckCommand(Fiber& fiber, AuthBook& book, const Actor& actor,
                                     std::string_view command, const machine::StoreView& view);
// The same for a query, as of the view.
absl::StatusOr<Verdict> CheckQuery(Fiber& fiber, AuthBook& book, const Actor& actor,
                                   std::string_view query, const machine::StoreView& view);
// Answers kMayRenew; refuses who is no user. Suspends.
absl::StatusOr<std::string> QueryMayRenew(Fiber& fiber, AuthBook& book, const Actor& actor,
                                          std::string_view body, const machine::StoreView& view);

// `body`: what follows the kind. `revision`: the key space's, for the header.
std::string ApplyAuth(AuthBook& book, std::string_view body, int64_t revision,
                      machine::StoreTransaction& store);
std::string QueryAuth(const AuthBook& book, std::string_view body, int64_t revision);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_AUTH_AUTH_REQUESTS_H_
