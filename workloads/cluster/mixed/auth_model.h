// AuthModel: etcd's users, roles and permissions. It shares only the error texts with
// kv/state/auth.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_AUTH_MODEL_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_AUTH_MODEL_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "workloads/cluster/mixed/answers.h"

namespace lockstep::mixed {

inline constexpr char kRoot[] = "root";
// The only passwords that clients set. Root always has the first.
inline constexpr const char* kPasswords[] = {"p0", "p1"};

// On whose behalf a request is made.
struct Login final {
  std::string user{};     // empty: anonymous
  uint64_t revision = 0;  // the auth revision at which the password was checked
  std::string token{};
  bool is_member = false;  // the cluster itself, which may do everything
};

// A value. Passwords are plain text here.
class AuthModel final {
 public:
  bool is_enabled() const { return is_enabled_; }
  uint64_t revision() const { return revision_; }
  // The revision at which authentication was last enabled.
  uint64_t enabled_at() const { return enabled_at_; }
  // Empty if the user has none, or does not exist.
  std::string PasswordOf(const std::string& user) const;

  // These return the refusal, or code 0.
  Answer CheckPassword(const std::string& user, const std::string& password) const;
  Answer CheckUser(const Login& login) const;
  Answer CheckRoot(const Login& login) const;
  Answer CheckRead(const Login& login, const std::string& key, const std::string& end) const;
  Answer Change(AuthOp op, std::string_view request);

  // REQUIRES for these three: CheckUser passes.
  bool IsRoot(const Login& login) const;
  bool May(const Login& login, authpb::Permission::Type access, const std::string& key,
           const std::string& end = "") const;
  Answer Query(const Login& login, AuthOp op, std::string_view request) const;

 private:
  struct User final {
    uint64_t password_revision = 0;
    std::string password;
    bool has_no_password = false;
    std::set<std::string> roles{};
  };

  Answer ChangeUser(AuthOp op, std::string_view request);
  Answer ChangeRole(AuthOp op, std::string_view request);
  Answer Grant(const pb::AuthRoleGrantPermissionRequest& request);
  Answer Changed();

  bool is_enabled_ = false;
  uint64_t revision_ = 1;
  uint64_t enabled_at_ = 0;
  std::map<std::string, User> users_;
  std::map<std::string, std::vector<authpb::Permission>> roles_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_AUTH_MODEL_H_
