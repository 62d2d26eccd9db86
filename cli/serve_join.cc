#include "cli/serve_join.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/members/peer_address.h"
#include "framework/node/config/urls.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

// Nodes are often started together with the cluster that they join.
constexpr Duration kJoinPatience = Seconds(10);
constexpr Duration kJoinRetryPause = Milliseconds(200);

Client::Answer ListMembersForJoin(Fiber& fiber, Client& client, bool is_linearizable) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(is_linearizable);
  return client.Ask(fiber, "/etcdserverpb.Cluster/MemberList", request,
                    Client::Retry::kUntilAnswer);
}

// Fills in the other members, and returns whether this node is listed too.
absl::StatusOr<bool> TakeMembers(const std::string& answer, replica::NodeConfig& config) {
  etcdserverpb::MemberListResponse list;
  if (!list.ParseFromString(answer))
    return absl::InternalError("--join: the list of members is malformed");
  config.node.members.clear();
  bool is_listed = false;
  for (const etcdserverpb::Member& member : list.members()) {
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

absl::Status AddSelf(Fiber& fiber, Client& client, replica::NodeConfig& config) {
  etcdserverpb::MemberAddRequest add;
  for (const runtime::Address& address : config.node.peer_advertise)
    add.add_peerurls(replica::UrlOf(config.peer_scheme(), address));
  for (const MonoTime until = fiber.now() + kJoinPatience;; fiber.SleepFor(kJoinRetryPause)) {
    Client::Answer answer = ListMembersForJoin(fiber, client, true);
    if (answer.ok()) {
      ASSIGN_OR_RETURN(const bool is_listed, TakeMembers(answer.last.response, config));
      if (is_listed) return absl::OkStatus();
      // It gets its vote when it has caught up.
      answer = client.Ask(fiber, "/etcdserverpb.Cluster/MemberAdd", add, Client::Retry::kIfUnseen);
      if (answer.ok()) return absl::OkStatus();
    }
    if (answer.may_pass() && fiber.now() < until) continue;
    return absl::FailedPreconditionError("--join: this node could not be added (" +
                                         answer.failures +
                                         "): name client URLs of running members, and --join-user "
                                         "root:PASSWORD if the cluster has users");
  }
}

}  // namespace

absl::Status AddSelfBlocking(const ClientOptions& cluster, replica::NodeConfig& config) {
  absl::Status added;
  RETURN_IF_ERROR(WithClient(cluster, Interrupts::kEnd, [&](Fiber& fiber, Client& client) {
                    added = AddSelf(fiber, client, config);
                    return 0;
                  }).status());
  config.is_new_cluster = false;
  return added;
}

absl::Status CheckSameClusterBlocking(ClientOptions cluster, ClusterId own) {
  cluster.dial_timeout = cluster.command_timeout = "1s";
  etcdserverpb::MemberListResponse list;
  RETURN_IF_ERROR(WithClient(cluster, Interrupts::kEnd, [&](Fiber& fiber, Client& client) {
                    const Client::Answer answer = ListMembersForJoin(fiber, client, false);
                    if (!answer.ok() || !list.ParseFromString(answer.last.response)) list.Clear();
                    return 0;
                  }).status());
  const uint64_t theirs = list.header().cluster_id();
  if (theirs == 0 || theirs == own.value()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "--join ", absl::StrJoin(cluster.endpoints, ","), " leads to cluster ", absl::Hex(theirs),
      ", but the data directory belongs to cluster ", absl::Hex(own.value()),
      ": name members of that one, or join with an empty --data-dir"));
}

}  // namespace lockstep::cli
