#include "kv/api/method_policy.h"

#include <utility>

namespace lockstep::kv {
namespace policies {
namespace {

using enum MethodPolicy::Need;
using enum MethodPolicy::Trait;

constexpr unsigned kReads = 0;
constexpr unsigned kWrites = kAudited | kSized;
constexpr unsigned kGrows = kWrites | kCharged;

constexpr std::pair<std::string_view, MethodPolicy> kRows[] = {
    // KvService and LeaseService charge the quota themselves, by what a request puts. A transaction
    // that only reads has no size limit but the transport's, as in etcd.
    {"/etcdserverpb.KV/Range", {kPermission, kInReadOnly}},
    {"/etcdserverpb.KV/RangeStream", {kPermission, kInReadOnly | kOneRequest}},
    {"/etcdserverpb.KV/Put", {kPermission, kWrites}},
    {"/etcdserverpb.KV/DeleteRange", {kPermission, kWrites}},
    {"/etcdserverpb.KV/Compact", {kPermission, kWrites}},
    {"/etcdserverpb.KV/Txn", {kPermission, kAudited | kNestsTxns}},

    {"/etcdserverpb.Watch/Watch", {kPermission, kInReadOnly}},

    {"/etcdserverpb.Lease/LeaseGrant", {kPermission, kWrites}},
    {"/etcdserverpb.Lease/LeaseRevoke", {kPermission, kWrites}},
    {"/etcdserverpb.Lease/LeaseKeepAlive", {kUser, kReads}},
    {"/etcdserverpb.Lease/LeaseTimeToLive", {kUser, kReads}},
    {"/etcdserverpb.Lease/LeaseLeases", {kUser, kReads}},

    {"/etcdserverpb.Cluster/MemberList", {kUser, kInReadOnly | kDiagnosis}},
    {"/etcdserverpb.Cluster/MemberAdd", {kRootNow, kWrites}},
    {"/etcdserverpb.Cluster/MemberPromote", {kRootNow, kWrites}},
    {"/etcdserverpb.Cluster/MemberRemove", {kRootNow, kWrites}},
    {"/etcdserverpb.Cluster/MemberUpdate", {kRootNow, kWrites}},

    {"/etcdserverpb.Maintenance/Alarm", {kUser, kWrites | kDiagnosis}},
    {"/etcdserverpb.Maintenance/Status", {kUser, kInReadOnly | kDiagnosis}},
    {"/etcdserverpb.Maintenance/Hash", {kRoot, kReads}},
    {"/etcdserverpb.Maintenance/HashKV", {kRoot, kReads}},
    {"/etcdserverpb.Maintenance/Defragment", {kRoot, kWrites}},
    {"/etcdserverpb.Maintenance/Downgrade", {kRoot, kWrites}},
    {"/etcdserverpb.Maintenance/MoveLeader", {kRoot, kWrites}},
    {"/etcdserverpb.Maintenance/Snapshot", {kRoot, kAudited | kInReadOnly | kOneRequest}},

    // A full keyspace can still lock somebody out.
    {"/etcdserverpb.Auth/AuthStatus", {kNobody, kReads}},
    {"/etcdserverpb.Auth/Authenticate", {kNobody, kWrites | kInReadOnly | kDiagnosis}},
    {"/etcdserverpb.Auth/AuthEnable", {kPermission, kWrites}},
    {"/etcdserverpb.Auth/AuthDisable", {kPermission, kWrites}},
    {"/etcdserverpb.Auth/UserDelete", {kPermission, kWrites}},
    {"/etcdserverpb.Auth/UserRevokeRole", {kPermission, kWrites}},
    {"/etcdserverpb.Auth/RoleDelete", {kPermission, kWrites}},
    {"/etcdserverpb.Auth/RoleRevokePermission", {kPermission, kWrites}},
    {"/etcdserverpb.Auth/UserChangePassword", {kRoot, kWrites}},
    {"/etcdserverpb.Auth/UserAdd", {kRootNow, kGrows}},
    {"/etcdserverpb.Auth/UserGrantRole", {kRootNow, kGrows}},
    {"/etcdserverpb.Auth/RoleAdd", {kRootNow, kGrows}},
    {"/etcdserverpb.Auth/RoleGrantPermission", {kRootNow, kGrows}},
    {"/etcdserverpb.Auth/UserGet", {kPermission, kReads}},
    {"/etcdserverpb.Auth/UserList", {kPermission, kReads}},
    {"/etcdserverpb.Auth/RoleGet", {kPermission, kReads}},
    {"/etcdserverpb.Auth/RoleList", {kPermission, kReads}},

    {"/v3lockpb.Lock/Lock", {kUser, kGrows}},
    {"/v3lockpb.Lock/Unlock", {kPermission, kWrites}},

    {"/v3electionpb.Election/Campaign", {kUser, kGrows}},
    {"/v3electionpb.Election/Proclaim", {kUser, kGrows}},
    {"/v3electionpb.Election/Resign", {kPermission, kWrites}},
    {"/v3electionpb.Election/Leader", {kPermission, kReads}},
    {"/v3electionpb.Election/Observe", {kPermission, kOneRequest}},

    // A command as bytes names its own user, so only root may send one.
    {"/lockstep.Group/Propose", {kRootNow, kGrows | kRawBytes}},
    {"/lockstep.Group/ProposeOnce", {kRootNow, kGrows | kRawBytes}},
    {"/lockstep.Group/Query", {kRootNow, kRawBytes}},
    {"/lockstep.Group/AcceptClock", {kRootNow, kWrites | kRawBytes}},
    {"/lockstep.Group/Agree", {kRootNow, kWrites | kRawBytes}},
    {"/lockstep.Group/ChangeMembers", {kRootNow, kWrites | kRawBytes}},
    {"/lockstep.Group/Backup", {kRootNow, kAudited}},
    {"/lockstep.Group/Diagnose", {kRoot, kRawBytes | kDiagnosis}},
    {"/lockstep.Group/CheckMember", {kRoot, kRawBytes | kDiagnosis}},
    {"/lockstep.Group/Status", {kUser, kRawBytes | kDiagnosis}},
    {"/lockstep.Group/MemberList", {kUser, kRawBytes | kDiagnosis}},
    // Its handler shows each user only their own requests.
    {"/lockstep.Group/Top", {kUser, kRawBytes | kInReadOnly | kDiagnosis}},
    {"/lockstep.Group/MoveLeader", {kRoot, kWrites | kRawBytes}},
    {"/lockstep.Group/ReleaseOutbox", {kRootNow, kWrites}},
    // A held group cannot catch up.
    {"/lockstep.Group/ResolveEntry", {kRoot, kWrites | kRawBytes}},
    {"/lockstep.Group/LogLevel", {kRoot, kWrites | kRawBytes}},

    // The state machine wants root, or write permission on all keys.
    {"/lockstep.kv.Revisions/Advance", {kUser, kWrites}},
    {"/lockstep.kv.Revisions/Times", {kPermission, kInReadOnly}},
    {"/lockstep.kv.Revisions/ChangedKeys", {kPermission, kInReadOnly}},

    // The catalog's size is bounded, and it is where a quota is raised.
    {"/lockstep.admin.v1.Admin/Init", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/CreateKeyspace", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/CreateClosedKeyspace", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/CreatePartitions", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/SetConfig", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/Split", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/Merge", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/Move", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/SetNode", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/Explain", {kRootNow, kDiagnosis}},
    {"/lockstep.admin.v1.Admin/PlanRepair", {kRootNow, kReads}},
    {"/lockstep.admin.v1.Admin/BeginRepair", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/ExportForRepair", {kRootNow, kAudited}},
    {"/lockstep.admin.v1.Admin/ImportForRepair", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/FinishRepair", {kRootNow, kWrites}},
    {"/lockstep.admin.v1.Admin/List", {kRootNow, kReads}},
    {"/lockstep.admin.v1.Admin/Status", {kRoot, kDiagnosis}},

    // The gateway of the partitions checks permissions and its own quota. Outcome may abort.
    {"/lockstep.ranges.v1.Ranges/Begin", {kPermission, kReads}},
    {"/lockstep.ranges.v1.Ranges/Read", {kPermission, kReads}},
    {"/lockstep.ranges.v1.Ranges/Scan", {kPermission, kOneRequest}},
    {"/lockstep.ranges.v1.Ranges/Commit", {kPermission, kWrites}},
    {"/lockstep.ranges.v1.Ranges/Outcome", {kPermission, kWrites}},
    {"/lockstep.ranges.v1.Ranges/Changes", {kPermission, kReads}},
    {"/lockstep.ranges.v1.Ranges/Hold", {kPermission, kWrites}},
    {"/lockstep.ranges.v1.Ranges/NoteRestore", {kPermission, kWrites}},
};

}  // namespace
}  // namespace policies

std::optional<MethodPolicy> PolicyOf(std::string_view method) {
  for (const auto& [name, policy] : policies::kRows) {
    if (name == method) return policy;
  }
  return method.starts_with("/lockstep.") ? std::optional(MethodPolicy()) : std::nullopt;
}

}  // namespace lockstep::kv
