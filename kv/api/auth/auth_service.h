// AuthService: etcd's gRPC service Auth: users, roles, what they may do, and tokens for passwords.
#ifndef LOCKSTEP_KV_API_AUTH_AUTH_SERVICE_H_
#define LOCKSTEP_KV_API_AUTH_AUTH_SERVICE_H_

#include <string>
#include <string_view>

#include "framework/edge/grpc/grpc_types.h"
#include "kv/api/auth/passwords.h"
#include "kv/api/caller.h"
#include "kv/api/gate.h"
#include "kv/api/options.h"
#include "kv/state/auth/auth_requests.h"

namespace etcdserverpb {
class AuthRoleGrantPermissionRequest;
class AuthUserAddRequest;
class AuthUserChangePasswordRequest;
class AuthenticateRequest;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Borrows the caller. The methods suspend. What is changed is proposed with a hash in the place of
// each password; neither is ever told to anybody.
class AuthService final {
 public:
  AuthService(Caller& caller, const ServiceOptions& options)
      : caller_(caller), passwords_(caller.environment(), options.bcrypt_cost) {}
  AuthService(const AuthService&) = delete;
  AuthService& operator=(const AuthService&) = delete;

  void AddTo(Gate& gate);

 private:
  template <AuthOp op>
  edge::GrpcStatus Change(const Call& call) {
    return Propose(call, op, {call.request.message.data(), call.request.message.size()});
  }
  // As etcd's, such answers reflect every change that was acknowledged before.
  template <AuthOp op>
  edge::GrpcStatus Ask(const Call& call) {
    return Query(call, op);
  }
  edge::GrpcStatus Status(const Call& call);
  edge::GrpcStatus Authenticate(const Call& call, const etcdserverpb::AuthenticateRequest& request);
  edge::GrpcStatus UserAdd(const Call& call, const etcdserverpb::AuthUserAddRequest& add);
  edge::GrpcStatus UserChangePassword(const Call& call,
                                      const etcdserverpb::AuthUserChangePasswordRequest& change);
  edge::GrpcStatus RoleGrantPermission(const Call& call,
                                       const etcdserverpb::AuthRoleGrantPermissionRequest& grant);

  edge::GrpcStatus Propose(const Call& call, AuthOp op, std::string_view request);
  edge::GrpcStatus Query(const Call& call, AuthOp op);
  edge::GrpcStatus FindPassword(const Call& call, const std::string& user, PasswordFacts* facts);
  // Whether the password is the user's; what the state knew of it then.
  edge::GrpcStatus CheckPassword(const Call& call, const std::string& user,
                                 const std::string& password, PasswordFacts* facts);
  // Has the members agree on a key for tokens, if they have none.
  edge::GrpcStatus EnsureTokenKey(const Call& call);

  Caller& caller_;
  Passwords passwords_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_AUTH_AUTH_SERVICE_H_
