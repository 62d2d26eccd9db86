#include "server/serve_join.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/members/lineage.h"
#include "framework/members/member_change.h"
#include "framework/members/peer_address.h"
#include "framework/node/admin_service.h"
#include "framework/node/config/urls.h"
#include "framework/node/safety/running_members.h"
#include "server/admin/admin.pb.h"

namespace lockstep::server {
namespace {

// Nodes are often started together with the cluster that they join.
constexpr Duration kJoinPatience = Seconds(10);
constexpr Duration kJoinCallTimeout = Seconds(5);
// A restart does not wait long for members that may be starting too.
constexpr Duration kLocalListTimeout = Seconds(1);
constexpr Duration kJoinRetryPause = Milliseconds(200);
// The only service whose answers do not name it.
constexpr char kEtcdApiService[] = "kv";

struct ListedMembers final {
  ClusterId cluster;
  std::optional<adminpb::Member> self;  // the member with this node's peer URLs
  std::map<NodeId, std::vector<runtime::Address>> others;
};

// Fails if this node cannot be a member of that cluster.
absl::StatusOr<ListedMembers> ReadMembers(const std::string& answer,
                                          const replica::NodeConfig& config) {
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
  ListedMembers listed;
  listed.cluster = ClusterId(list.header().cluster_id());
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
      listed.self = member;
    } else if (member.name() == config.node.name) {
      return absl::FailedPreconditionError("--join: the cluster has a member named " +
                                           config.node.name +
                                           ": choose another --name, or remove that member first");
    } else {
      peers.front() = replica::WithScheme(replica::SchemeIn(member.peerurls(0)), peers.front());
      listed.others[NodeId(member.id())] = std::move(peers);
    }
  }
  return listed;
}

// Clients see the public id, but a data directory needs the configured one.
absl::StatusOr<ClusterId> AskForConfiguredId(Fiber& fiber, runtime::Network& peers,
                                             const ListedMembers& listed) {
  std::set<runtime::Address> addresses;
  for (const auto& [id, own] : listed.others) addresses.insert(own.front());
  for (const auto& [address, info] : replica::AskForJoinInfos(fiber, peers, addresses)) {
    if (replica::IsPublicIdOf(listed.cluster, info.cluster)) return info.cluster;
  }
  return absl::UnavailableError(
      "--join: no member answers at its peer URL; check the network and the peer certificates");
}

replica::MemberStep StepThatAddsSelf(const replica::NodeConfig& config) {
  replica::Member self;
  for (const runtime::Address& address : config.node.peer_advertise)
    self.peers.push_back(replica::WithScheme(config.peer_scheme(), address));
  return {replica::MemberStep::Kind::kAdd, std::move(self)};
}

// Works with every service, unlike etcd's MemberAdd.
Client::Answer AskForChange(Fiber& fiber, client::Connection& client,
                            const replica::MemberStep& step) {
  using replica::MemberRefusal;
  const replica::MemberChange change{{step}};
  Client::Answer answer =
      client.Call(fiber, replica::kChangeMembersMethod, replica::EncodeMemberChange(change),
                  Client::Retry::kIfUnseen, fiber.now() + kJoinCallTimeout);
  const auto refusal = replica::DecodeRefusal(answer.last.response.substr(0, 1));
  if (!answer.ok() || refusal == MemberRefusal::kNone) return answer;
  // An earlier request that timed out may have removed the member.
  if (refusal == MemberRefusal::kNotFound) return answer;
  const bool is_unhealthy = refusal == MemberRefusal::kUnhealthy;
  answer.last.code =
      is_unhealthy ? edge::GrpcCode::kUnavailable : edge::GrpcCode::kFailedPrecondition;
  answer.failures = is_unhealthy
                        ? "too few members are alive"
                        : "the cluster is full, or another member has one of these peer URLs";
  if (answer.last.response.size() > 1) answer.failures = answer.last.response.substr(1);
  return answer;
}

Client::Answer AddByEtcdApi(Fiber& fiber, client::Connection& client,
                            const replica::NodeConfig& config) {
  adminpb::MemberAddRequest add;
  for (const runtime::Address& address : config.node.peer_advertise)
    add.add_peerurls(replica::UrlOf(config.peer_scheme(), address));
  return client.Call(fiber, "/etcdserverpb.Cluster/MemberAdd", add.SerializeAsString(),
                     Client::Retry::kIfUnseen, fiber.now() + kJoinCallTimeout);
}

}  // namespace

Client::Answer ListMembersForJoin(Fiber& fiber, client::Connection& client, bool is_linearizable) {
  adminpb::MemberListRequest request;
  request.set_linearizable(is_linearizable);
  return client.Call(fiber, "/etcdserverpb.Cluster/MemberList", request.SerializeAsString(),
                     Client::Retry::kUntilAnswer,
                     fiber.now() + (is_linearizable ? kJoinCallTimeout : kLocalListTimeout));
}

absl::Status JoinFailure(const Client::Answer& answer, const replica::NodeConfig& config) {
  return {
      answer.may_pass() ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
      absl::StrCat("--join: this node could not be added (", answer.failures,
                   "): name client URLs of running members, and ",
                   config.node.backup.service == kEtcdApiService
                       ? "--join-user root:PASSWORD if the cluster has users"
                       : "give this node the same --admin-token-file")};
}

absl::Status JoinAsNewMember(Fiber& fiber, client::Connection& client, runtime::Network& peers,
                             const std::string& member_list, runtime::Random& random,
                             runtime::Trace& trace, replica::NodeConfig& config) {
  ASSIGN_OR_RETURN(const ListedMembers listed, ReadMembers(member_list, config));
  ASSIGN_OR_RETURN(const ClusterId configured, AskForConfiguredId(fiber, peers, listed));
  replica::MemberStep add = StepThatAddsSelf(config);
  if (listed.self) {
    replica::MemberStep remove{replica::MemberStep::Kind::kRemove, {}};
    remove.member.id = NodeId(listed.self->id());
    const Client::Answer removed = AskForChange(fiber, client, remove);
    if (!removed.ok() && removed.last.response.size() > 1) {
      return absl::UnavailableError(absl::StrCat(
          "the member with this node's peer URLs cannot be replaced safely (", removed.failures,
          "): start the other members, or this one with its old --data-dir. If those copies are "
          "lost, see docs/operations/recovery.md, or give them up with lockstep member remove "
          "--force ",
          absl::Hex(listed.self->id())));
    }
    if (!removed.ok()) return JoinFailure(removed, config);
    trace.Emit(runtime::TraceLevel::kWarning, "bootstrap.replacing",
               {{"member", absl::StrCat(absl::Hex(listed.self->id()))}});
    add.member.is_learner = listed.self->islearner();
  }
  add.member.id = replica::DrawMemberId(random);
  const Client::Answer added = AskForChange(fiber, client, add);
  if (!added.ok()) return JoinFailure(added, config);
  ASSIGN_OR_RETURN(const replica::MemberList list,
                   replica::DecodeMemberList(added.last.response.substr(1)));
  replica::AdoptIdentity({.cluster = configured, .node = add.member.id, .initial = list.initial},
                         config);
  return absl::OkStatus();
}

absl::Status AddSelf(Fiber& fiber, client::Connection& client, replica::NodeConfig& config) {
  config.is_new_cluster = false;
  const bool is_kv = config.node.backup.service == kEtcdApiService;
  for (const MonoTime until = fiber.now() + kJoinPatience;; fiber.SleepFor(kJoinRetryPause)) {
    Client::Answer answer = ListMembersForJoin(fiber, client, true);
    if (answer.ok()) {
      ASSIGN_OR_RETURN(const ListedMembers listed, ReadMembers(answer.last.response, config));
      config.node.members = listed.others;
      if (listed.self) return absl::OkStatus();
      // It gets its vote when it has caught up.
      answer = is_kv ? AddByEtcdApi(fiber, client, config)
                     : AskForChange(fiber, client, StepThatAddsSelf(config));
      if (answer.ok()) return absl::OkStatus();
    }
    if (answer.may_pass() && fiber.now() < until) continue;
    return absl::FailedPreconditionError(JoinFailure(answer, config).message());
  }
}

absl::Status CheckSameCluster(Fiber& fiber, client::Connection& client,
                              const std::vector<std::string>& urls, ClusterId own) {
  const Client::Answer answer = ListMembersForJoin(fiber, client, false);
  adminpb::MemberListResponse list;
  if (!answer.ok() || !list.ParseFromString(answer.last.response)) return absl::OkStatus();
  const uint64_t theirs = list.header().cluster_id();
  if (theirs == 0 || replica::IsPublicIdOf(ClusterId(theirs), own)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "--join ", absl::StrJoin(urls, ","), " leads to cluster ", absl::Hex(theirs),
      ", but the data directory belongs to cluster ", absl::Hex(own.value()),
      ": check --join and --data-dir. Keep this directory, which may have the last copy of its "
      "cluster's data (docs/operations/membership.md, \"Two clusters\")"));
}

}  // namespace lockstep::server
