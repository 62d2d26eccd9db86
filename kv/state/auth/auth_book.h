// AuthBook: users, roles, what each may do, and whether that counts: etcd's auth store.
#ifndef LOCKSTEP_KV_STATE_AUTH_AUTH_BOOK_H_
#define LOCKSTEP_KV_STATE_AUTH_AUTH_BOOK_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/auth/auth_rights.h"
#include "kv/state/auth/auth_rows.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {

// The user, and the role, without whom nobody could manage the others.
inline constexpr std::string_view kRootName{"root"};

// Invariant: what is in memory is what the store holds after everything that was applied.
// Part of the machine's memory. A change that is refused has changed nothing.
class AuthBook final {
 public:
  AuthBook() = default;
  AuthBook(const AuthBook&) = delete;
  AuthBook& operator=(const AuthBook&) = delete;

  // Forgets everything and reads the store. Suspends.
  absl::Status Load(Fiber& fiber, const machine::StoreView& view);

  const AuthHead& head() const { return head_; }
  bool is_on() const { return head_.is_on; }
  // Whether there was ever anything to ask users for.
  bool is_used() const { return head_ != AuthHead(); }
  // What tokens are signed with; "" until somebody has drawn one, after each Enable.
  const std::string& token_key() const { return token_key_; }
  const std::map<std::string, User, std::less<>>& users() const { return users_; }
  const std::map<std::string, Role, std::less<>>& roles() const { return roles_; }
  // Null: there is none.
  const User* FindUser(std::string_view name) const;
  const Role* FindRole(std::string_view name) const;

  // Suspends until rights may be others than when that was the head, at once if they may be
  // already, or until the deadline.
  void AwaitChange(Fiber& fiber, const AuthHead& known, MonoTime deadline);

  // What the actor may do now; refuses who is nobody, or not (any more) who they were. REQUIRES:
  // is_on(). The rights are valid until the next change.
  Verdict Judge(const Actor& actor, const Rights** rights);
  // The same as of an older view, whose head this is. Suspends.
  static absl::StatusOr<Verdict> JudgeAt(Fiber& fiber, const machine::StoreView& view,
                                         const AuthHead& head, const Actor& actor, Rights* rights);

  // ---- Changes, with etcd's rules.
  Verdict Enable(machine::StoreTransaction& store);
  void Disable(machine::StoreTransaction& store);
  // Keeps the key that there is.
  void SetTokenKey(std::string_view key, machine::StoreTransaction& store);
  Verdict AddUser(const std::string& name, std::string password, bool has_no_password,
                  machine::StoreTransaction& store);
  Verdict DeleteUser(const std::string& name, machine::StoreTransaction& store);
  Verdict ChangePassword(const std::string& name, std::string password,
                         machine::StoreTransaction& store);
  Verdict GrantRole(const std::string& user, const std::string& role,
                    machine::StoreTransaction& store);
  Verdict RevokeRole(const std::string& user, const std::string& role,
                     machine::StoreTransaction& store);
  Verdict AddRole(const std::string& name, machine::StoreTransaction& store);
  Verdict DeleteRole(const std::string& name, machine::StoreTransaction& store);
  // Replaces the type of the permission for the same range, if there is one.
  Verdict GrantPermission(const std::string& role, const Permission& permission,
                          machine::StoreTransaction& store);
  Verdict RevokePermission(const std::string& role, std::string_view key,
                           std::string_view range_end, machine::StoreTransaction& store);
  // For a standby of etcd: takes etcd's users, roles and revision. A login stays valid while the
  // user's password is the same.
  void Replace(bool is_on, uint64_t revision, std::map<std::string, User, std::less<>> users,
               std::map<std::string, Role, std::less<>> roles, machine::StoreTransaction& store);

 private:
  // Rights as of a revision.
  struct Compiled final {
    uint64_t revision = 0;
    Rights rights;
  };

  const Rights& RightsOf(std::string_view name, const User& user);
  // Raises the revision and writes it.
  void Commit(machine::StoreTransaction& store);

  AuthHead head_;
  std::string token_key_;
  std::map<std::string, User, std::less<>> users_;
  std::map<std::string, Role, std::less<>> roles_;
  std::map<std::string, Compiled, std::less<>> rights_;  // of users who were asked for
  fiber::WaitQueue changed_;
};

// What can be said against a permission by looking at it alone. etcd 3.4 lets more through.
Verdict CheckPermission(const Permission& permission);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_AUTH_AUTH_BOOK_H_
