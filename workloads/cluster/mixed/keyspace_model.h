// KeyspaceModel: the reference model of one keyspace, with keys, leases, users and alarms.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_KEYSPACE_MODEL_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_KEYSPACE_MODEL_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "workloads/cluster/mixed/auth_model.h"

namespace lockstep::mixed {

// A value that is cheap to copy. Commands and queries are those of kv/state/command.h.
class KeyspaceModel final {
 public:
  const kv::KvModel& keys() const { return keys_; }
  const AuthModel& auth() const { return *auth_; }
  // By type and member.
  const std::set<std::pair<pb::AlarmType, uint64_t>>& alarms() const { return alarms_; }
  bool HasAlarm(pb::AlarmType type) const;

  Answer Apply(const Login& login, std::string_view command);
  // What Apply would answer.
  Answer Try(const Login& login, std::string_view command) const {
    return KeyspaceModel(*this).Apply(login, command);
  }
  // Ignores permissions and alarms.
  std::vector<mvccpb::KeyValue> Rows(const pb::RangeRequest& range) const;
  // Whether the user has that access to all keys of the lease. REQUIRES: the login is valid.
  bool MayUseLease(const Login& login, authpb::Permission::Type access, int64_t lease) const;

 private:
  bool Permits(const Login& login, const pb::RequestOp& op) const;
  bool Permits(const Login& login, CommandKind kind, std::string_view body) const;
  Answer Execute(const Login& login, CommandKind kind, std::string_view body);
  Answer Alarm(const pb::AlarmRequest& request);

  kv::KvModel keys_;
  std::shared_ptr<const AuthModel> auth_ = std::make_shared<AuthModel>();
  std::set<std::pair<pb::AlarmType, uint64_t>> alarms_;
};

// Whether `test` holds for the operation, or for one that is nested in it.
bool AnyOp(const pb::RequestOp& op, absl::FunctionRef<bool(const pb::RequestOp&)> test);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_KEYSPACE_MODEL_H_
