#include "kv/gateway/routes.h"

#include "kv/gateway/descriptors.h"
#include "kv/gateway/watch_heartbeat.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

constexpr Route kRoutes[] = {
    {"/kv/range", "/etcdserverpb.KV/Range"},
    {"/kv/put", "/etcdserverpb.KV/Put"},
    {"/kv/deleterange", "/etcdserverpb.KV/DeleteRange"},
    {"/kv/txn", "/etcdserverpb.KV/Txn"},
    {"/kv/compaction", "/etcdserverpb.KV/Compact"},

    {"/watch", "/etcdserverpb.Watch/Watch"},

    {"/lease/grant", "/etcdserverpb.Lease/LeaseGrant"},
    {"/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"/kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"/lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"},
    {"/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"/kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"/kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},

    {"/cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"},
    {"/cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"},
    {"/cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"},
    {"/cluster/member/list", "/etcdserverpb.Cluster/MemberList"},
    {"/cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"},

    {"/maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"},
    {"/maintenance/status", "/etcdserverpb.Maintenance/Status"},
    {"/maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"},
    {"/maintenance/hash", "/etcdserverpb.Maintenance/Hash"},
    {"/maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"},
    {"/maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"},
    {"/maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"},
    {"/maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade"},

    {"/auth/enable", "/etcdserverpb.Auth/AuthEnable"},
    {"/auth/disable", "/etcdserverpb.Auth/AuthDisable"},
    {"/auth/status", "/etcdserverpb.Auth/AuthStatus"},
    {"/auth/authenticate", "/etcdserverpb.Auth/Authenticate"},
    {"/auth/user/add", "/etcdserverpb.Auth/UserAdd"},
    {"/auth/user/get", "/etcdserverpb.Auth/UserGet"},
    {"/auth/user/list", "/etcdserverpb.Auth/UserList"},
    {"/auth/user/delete", "/etcdserverpb.Auth/UserDelete"},
    {"/auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"},
    {"/auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"},
    {"/auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"},
    {"/auth/role/add", "/etcdserverpb.Auth/RoleAdd"},
    {"/auth/role/get", "/etcdserverpb.Auth/RoleGet"},
    {"/auth/role/list", "/etcdserverpb.Auth/RoleList"},
    {"/auth/role/delete", "/etcdserverpb.Auth/RoleDelete"},
    {"/auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"},
    {"/auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"},

    {"/election/campaign", "/v3electionpb.Election/Campaign"},
    {"/election/proclaim", "/v3electionpb.Election/Proclaim"},
    {"/election/leader", "/v3electionpb.Election/Leader"},
    {"/election/observe", "/v3electionpb.Election/Observe"},
    {"/election/resign", "/v3electionpb.Election/Resign"},

    {"/lock/lock", "/v3lockpb.Lock/Lock"},
    {"/lock/unlock", "/v3lockpb.Lock/Unlock"},
};

// etcd's own, and what its earlier versions called it.
constexpr std::string_view kPrefixes[] = {"/v3", "/v3beta", "/v3alpha"};

// Without the prefix; "" if the path has none.
std::string_view BehindPrefix(std::string_view path) {
  for (const std::string_view prefix : kPrefixes) {
    if (path.size() > prefix.size() && path.substr(0, prefix.size()) == prefix &&
        path[prefix.size()] == '/') {
      return path.substr(prefix.size());
    }
  }
  return {};
}

// The only heartbeat that etcd's protocol has is a progress notification. A watch gets it if it has
// asked for those, or if a proxy would close it otherwise. White space would not do: etcd3gw parses
// every chunk as a message.
std::string HeartbeatRequest(std::string_view method, std::string_view message, bool is_proxied) {
  etcdserverpb::WatchRequest request;
  if (method != "/etcdserverpb.Watch/Watch" ||
      !request.ParseFromArray(message.data(), static_cast<int>(message.size())) ||
      !(is_proxied || request.create_request().progress_notify()))
    return "";
  return WatchHeartbeatRequest();
}

}  // namespace

absl::Span<const Route> Routes() { return kRoutes; }

std::string_view MethodAt(std::string_view path) {
  const std::string_view rest = BehindPrefix(path);
  for (const Route& route : kRoutes) {
    if (route.path == rest) return route.method;
  }
  return {};
}

bool IsGatewayPath(std::string_view path) { return !BehindPrefix(path).empty(); }

gateway::Api GatewayApi(gateway::Authorizer authorize) {
  return {{.descriptors = std::string(Descriptors()), .ignores_unknown_fields = true},
          [](std::string_view path) {
            return IsGatewayPath(path) ? std::optional(MethodAt(path)) : std::nullopt;
          },
          std::move(authorize),
          /*authorizes_streams=*/false,
          /*has_typed_streams=*/false,
          HeartbeatRequest};
}

}  // namespace lockstep::kv
