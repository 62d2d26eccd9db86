// Builders for etcd's requests.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_REQUESTS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_REQUESTS_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "workloads/cluster/mixed/answers.h"

namespace lockstep::mixed {

// No protobuf message and no stored row consists of this byte.
inline constexpr char kGarbage[] = "\xff";

inline pb::RangeRequest AllKeysAt(int64_t revision = 0) {
  pb::RangeRequest request = RangeOf(kZeroKey, kZeroKey);
  request.set_revision(revision);
  return request;
}

inline pb::PutRequest PutOf(const std::string& key, const std::string& value = "v",
                            int64_t lease = 0) {
  pb::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  request.set_lease(lease);
  return request;
}

// Puts the keys k0, k1 and so on.
inline pb::TxnRequest PutsOf(int64_t count, const std::string& value = "v", int64_t lease = 0) {
  pb::TxnRequest txn;
  for (int64_t i = 0; i < count; ++i)
    *txn.add_success()->mutable_request_put() = PutOf(absl::StrCat("k", i), value, lease);
  return txn;
}

// Has the layout of all requests that consist of one or two numbers or flags.
inline pb::LeaseGrantRequest Numbers(int64_t first, int64_t second = 0) {
  pb::LeaseGrantRequest request;
  request.set_ttl(first);
  request.set_id(second);
  return request;
}

inline pb::LeaseGrantRequest LeaseOf(int64_t id, int64_t ttl) { return Numbers(ttl, id); }

// Has the layout of all requests that consist of up to three strings.
inline pb::AuthRoleRevokePermissionRequest Strings(const std::string& first = "",
                                                   const std::string& second = "",
                                                   const std::string& third = "") {
  pb::AuthRoleRevokePermissionRequest request;
  request.set_role(first);
  request.set_key(second);
  request.set_range_end(third);
  return request;
}

inline pb::AuthUserAddRequest UserOf(const std::string& name, const std::string& password,
                                     const std::string& hash = "", bool has_no_password = false) {
  pb::AuthUserAddRequest request;
  request.set_name(name);
  request.set_password(password);
  request.set_hashedpassword(hash);
  request.mutable_options()->set_no_password(has_no_password);
  return request;
}

inline pb::AuthRoleGrantPermissionRequest PermissionOf(const std::string& role,
                                                       const std::string& key,
                                                       const std::string& end,
                                                       int type = authpb::Permission::READWRITE) {
  pb::AuthRoleGrantPermissionRequest request;
  request.set_name(role);
  request.mutable_perm()->set_key(key);
  request.mutable_perm()->set_range_end(end);
  request.mutable_perm()->set_permtype(static_cast<authpb::Permission::Type>(type));
  return request;
}

inline pb::AlarmRequest AlarmOf(int action, int type, uint64_t member) {
  pb::AlarmRequest request;
  request.set_alarm(static_cast<pb::AlarmType>(type));
  request.set_action(static_cast<pb::AlarmRequest::AlarmAction>(action));
  request.set_memberid(member);
  return request;
}

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_REQUESTS_H_
