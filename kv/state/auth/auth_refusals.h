// What is refused for want of a user, of rights, or of sense in a change of either: etcd's texts.
#ifndef LOCKSTEP_KV_STATE_AUTH_AUTH_REFUSALS_H_
#define LOCKSTEP_KV_STATE_AUTH_AUTH_REFUSALS_H_

#include "kv/state/verdict.h"

namespace lockstep::kv {

inline constexpr Refusal kUserEmpty{GrpcCode::kInvalidArgument, "etcdserver: user name is empty"};
inline constexpr Refusal kInvalidAuthToken{GrpcCode::kUnauthenticated,
                                           "etcdserver: invalid auth token"};
inline constexpr Refusal kPermissionDenied{GrpcCode::kPermissionDenied,
                                           "etcdserver: permission denied"};
inline constexpr Refusal kAuthFailed{
    GrpcCode::kInvalidArgument, "etcdserver: authentication failed, invalid user ID or password"};
// etcd has no code for this one, nor its usual beginning.
inline constexpr Refusal kNoPasswordUser{
    GrpcCode::kUnknown, "auth: authentication failed, password was given for no password user"};
inline constexpr Refusal kAuthNotEnabled{GrpcCode::kFailedPrecondition,
                                         "etcdserver: authentication is not enabled"};
inline constexpr Refusal kInvalidAuthManagement{GrpcCode::kInvalidArgument,
                                                "etcdserver: invalid auth management"};
inline constexpr Refusal kNoRootUser{GrpcCode::kFailedPrecondition,
                                     "etcdserver: root user does not exist"};
inline constexpr Refusal kRootLacksRole{GrpcCode::kFailedPrecondition,
                                        "etcdserver: root user does not have root role"};
inline constexpr Refusal kUserExists{GrpcCode::kFailedPrecondition,
                                     "etcdserver: user name already exists"};
inline constexpr Refusal kUserNotFound{GrpcCode::kFailedPrecondition,
                                       "etcdserver: user name not found"};
inline constexpr Refusal kRoleEmpty{GrpcCode::kInvalidArgument, "etcdserver: role name is empty"};
// Ours: etcd ends there.
inline constexpr Refusal kNameTooLong{
    GrpcCode::kInvalidArgument, "etcdserver: the name of a user or role has more than 32768 bytes"};
inline constexpr Refusal kRoleExists{GrpcCode::kFailedPrecondition,
                                     "etcdserver: role name already exists"};
inline constexpr Refusal kRoleNotFound{GrpcCode::kFailedPrecondition,
                                       "etcdserver: role name not found"};
inline constexpr Refusal kRoleNotGranted{GrpcCode::kFailedPrecondition,
                                         "etcdserver: role is not granted to the user"};
inline constexpr Refusal kPermissionNotGiven{GrpcCode::kInvalidArgument,
                                             "etcdserver: permission not given"};
inline constexpr Refusal kPermissionNotGranted{GrpcCode::kFailedPrecondition,
                                               "etcdserver: permission is not granted to the role"};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_AUTH_AUTH_REFUSALS_H_
