#include "server/serve_join.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/members/member_change.h"
#include "framework/members/peer_address.h"
#include "framework/node/admin_service.h"
#include "framework/node/config/urls.h"
#include "server/admin/admin.pb.h"

namespace lockstep::server {
namespace {

// Nodes are often started together with the cluster that they join.
constexpr Duration kJoinPatience = Seconds(10);
constexpr Duration kJoinRetryPause = Milliseconds(200);
// The only service whose answers do not name it.
constexpr char kEtcdApiService[] = "kv";

Client::Answer ListMembersForJoin(Fiber& fiber, Client& client, bool is_linearizable) {
  adminpb::MemberListRequest request;
  request.set_linearizable(is_linearizable);
  return client.Ask(fiber, "/etcdserverpb.Cluster/MemberList", request,
                    Client::Retry::kUntilAnswer);
}

// Fills in the other members, and returns whether this node is listed too.
absl::StatusOr<bool> TakeMembers(const std::string& answer, replica::NodeConfig& config) {
  adminpb::MemberListResponse list;
  if (!list.ParseFromString(answer))
    return absl::InternalError("--join: the list of members is malformed");
  const std::string service =
      list.header().service().empty() ? kEtcdApiService : list.header().service();
  if (service != config.node.backup.service) {
    return absl::FailedPreconditionError(absl::StrCat("--join: that cluster runs the service '",
                                                      service, "', not '",
                                                      config.node.backup.service, "'"));
  }
  config.node.members.clear();
  bool is_listed = false;
  for (const adminpb::Member& member : list.members()) {
    ASSIGN_OR_RETURN(
        std::vector<runtime::Address> peers,
        replica::AddressesOf("--join", {member.peerurls().begin(), member.peerurls().end()}));
    if (peers.size() != config.shards) {
      return absl::FailedPreconditionError(
          absl::StrCat("--join: the members have ", peers.size(), " shard(s), and this node has ",
                       config.shards, ": set --shards, with a peer URL for each"));
    }
    if (peers == config.node.peer_advertise) {
      is_listed = true;
    } else if (member.name() == config.node.name) {
      return absl::FailedPreconditionError("--join: the cluster has a member named " +
                                           config.node.name +
                                           ": choose another --name, or remove that member first");
    } else {
      peers.front() = replica::WithScheme(replica::SchemeIn(member.peerurls(0)), peers.front());
      config.node.members[NodeId(member.id())] = std::move(peers);
    }
  }
  return is_listed;
}

// For services without etcd's MemberAdd.
Client::Answer AddByChange(Fiber& fiber, Client& client, const replica::NodeConfig& config) {
  using replica::MemberRefusal;
  replica::Member self;
  for (const runtime::Address& address : config.node.peer_advertise)
    self.peers.push_back(replica::WithScheme(config.peer_scheme(), address));
  const replica::MemberChange change{{{replica::MemberStep::Kind::kAdd, std::move(self)}}};
  Client::Answer answer =
      client.AskAll(fiber, replica::kChangeMembersMethod, replica::EncodeMemberChange(change),
                    Client::Retry::kIfUnseen, fiber.now() + client.command_timeout());
  const auto refusal = replica::DecodeRefusal(answer.last.response.substr(0, 1));
  if (!answer.ok() || refusal == MemberRefusal::kNone) return answer;
  const bool is_unhealthy = refusal == MemberRefusal::kUnhealthy;
  answer.last.code =
      is_unhealthy ? edge::GrpcCode::kUnavailable : edge::GrpcCode::kFailedPrecondition;
  answer.failures = is_unhealthy
                        ? "too few members are alive"
                        : "the cluster is full, or another member has one of these peer URLs";
  return answer;
}

Client::Answer AddByEtcdApi(Fiber& fiber, Client& client, const replica::NodeConfig& config) {
  adminpb::MemberAddRequest add;
  for (const runtime::Address& address : config.node.peer_advertise)
    add.add_peerurls(replica::UrlOf(config.peer_scheme(), address));
  return client.Ask(fiber, "/etcdserverpb.Cluster/MemberAdd", add, Client::Retry::kIfUnseen);
}

absl::Status AddSelf(Fiber& fiber, Client& client, replica::NodeConfig& config) {
  const bool is_kv = config.node.backup.service == kEtcdApiService;
  for (const MonoTime until = fiber.now() + kJoinPatience;; fiber.SleepFor(kJoinRetryPause)) {
    Client::Answer answer = ListMembersForJoin(fiber, client, true);
    if (answer.ok()) {
      ASSIGN_OR_RETURN(const bool is_listed, TakeMembers(answer.last.response, config));
      if (is_listed) return absl::OkStatus();
      // It gets its vote when it has caught up.
      answer = is_kv ? AddByEtcdApi(fiber, client, config) : AddByChange(fiber, client, config);
      if (answer.ok()) return absl::OkStatus();
    }
    if (answer.may_pass() && fiber.now() < until) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("--join: this node could not be added (", answer.failures,
                     "): name client URLs of running members, and ",
                     is_kv ? "--join-user root:PASSWORD if the cluster has users"
                           : "give this node the same --admin-token-file"));
  }
}

}  // namespace

absl::Status AddSelfBlocking(const ClientOptions& cluster, replica::NodeConfig& config) {
  absl::Status added;
  RETURN_IF_ERROR(RunWithClient(cluster, Interrupts::kEnd, [&](Fiber& fiber, Client& client) {
    added = AddSelf(fiber, client, config);
  }));
  config.is_new_cluster = false;
  return added;
}

absl::Status CheckSameClusterBlocking(ClientOptions cluster, ClusterId own) {
  cluster.dial_timeout = cluster.command_timeout = "1s";
  adminpb::MemberListResponse list;
  RETURN_IF_ERROR(RunWithClient(cluster, Interrupts::kEnd, [&](Fiber& fiber, Client& client) {
    const Client::Answer answer = ListMembersForJoin(fiber, client, false);
    if (!answer.ok() || !list.ParseFromString(answer.last.response)) list.Clear();
  }));
  const uint64_t theirs = list.header().cluster_id();
  if (theirs == 0 || theirs == own.value()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "--join ", absl::StrJoin(cluster.endpoints, ","), " leads to cluster ", absl::Hex(theirs),
      ", but the data directory belongs to cluster ", absl::Hex(own.value()),
      ": name members of that one, or join with an empty --data-dir"));
}

}  // namespace lockstep::server
