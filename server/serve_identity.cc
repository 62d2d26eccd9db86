#include "server/serve_identity.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/scheduler.h"
#include "framework/members/peer_address.h"
#include "framework/node/directory/identity.h"
#include "framework/node/peers/join.h"
#include "net/system_devices.h"
#include "server/admin/command_loop.h"
#include "server/bootstrap/auto_bootstrap.h"
#include "server/bootstrap/peer_access.h"
#include "server/serve_join.h"

namespace lockstep::server {
namespace {

constexpr Duration kJoinTimeout = Seconds(10);

using ClientWork = std::function<absl::Status(Fiber&, Client&)>;

absl::Status AskCluster(const ClientOptions& cluster, const ClientWork& work) {
  absl::Status status;
  RETURN_IF_ERROR(RunWithClient(cluster, Interrupts::kEnd, [&](Fiber& fiber, Client& client) {
    status = work(fiber, client);
  }));
  return status;
}

absl::Status CheckJoinsOwnCluster(ClientOptions cluster, const replica::Identity& identity,
                                  const replica::NodeConfig& config) {
  cluster.dial_timeout = "1s";
  absl::Status same = AskCluster(cluster, [&](Fiber& fiber, Client& client) {
    return CheckSameCluster(fiber, client, cluster.endpoints, identity.cluster);
  });
  if (same.ok()) return same;
  // A survivor has to run, because that is how the empty cluster learns of it.
  CommandLoop loop(runtime::TraceLevel::kError, config.self);
  const absl::Status supplanted =
      RunWithPeers(loop, config, [&](Fiber& fiber, runtime::Network& peers) {
        return IsSupplanted(fiber, peers, identity, config) ? absl::OkStatus() : same;
      });
  return supplanted.ok() ? supplanted : same;
}

// SIGINT and SIGTERM interrupt it.
absl::Status BootstrapBlocking(const ClientOptions& cluster, runtime::Trace& trace,
                               replica::NodeConfig& config) {
  CommandLoop loop(runtime::TraceLevel::kError, config.self, Interrupts::kTell);
  return RunWithPeers(loop, config, [&](Fiber& fiber, runtime::Network& peers) {
    net::SystemRandom random;
    const auto connect = [&](Fiber& own) { return Client::Open(own, loop, cluster); };
    return Bootstrap(fiber, {peers, random, trace, loop.interrupted(), connect}, config);
  });
}

// The member that is reached where this node is, by whatever order of its shards.
const replica::Member* FindSelf(const replica::MemberList& list,
                                const replica::NodeConfig& config) {
  for (const replica::Member& member : list.members) {
    if (std::ranges::equal(member.peers, config.node.peer_advertise, replica::IsSameSocket))
      return &member;
  }
  return nullptr;
}

absl::Status CheckJoins(const replica::JoinInfo& info, const replica::NodeConfig& config) {
  const std::string urls = absl::StrJoin(
      config.node.peer_advertise, ",", [&](std::string* out, const runtime::Address& address) {
        out->append(replica::UrlOf(config.peer_scheme(), address));
      });
  const replica::Member* self = FindSelf(info.list, config);
  if (self == nullptr) {
    return absl::FailedPreconditionError(absl::StrCat(
        "error validating peerURLs: the running cluster has no member with "
        "--initial-advertise-peer-urls ",
        urls, ": add it first (lockstep member add NAME --peer-urls=", urls,
        ", or etcdctl member add), and check that --initial-cluster names the right cluster"));
  }
  if (!self->directories.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "member ", absl::Hex(self->id.value()), " at ", urls,
        " has already been started with another data directory: start it with that one, or "
        "remove it (lockstep member remove ",
        absl::Hex(self->id.value()), ") and add it again"));
  }
  return absl::OkStatus();
}

absl::StatusOr<replica::JoinInfo> Ask(const replica::NodeConfig& config) {
  std::vector<runtime::Address> others;
  for (const auto& [id, addresses] : config.node.members) {
    if (id != config.self) others.push_back(addresses.front());
  }
  if (others.empty()) {
    return absl::InvalidArgumentError(
        "--initial-cluster-state existing, but --initial-cluster names nobody else: name the "
        "members of the running cluster, too");
  }
  CommandLoop loop(runtime::TraceLevel::kInfo, config.self);
  absl::StatusOr<replica::JoinInfo> info;
  RETURN_IF_ERROR(RunWithPeers(loop, config, [&](Fiber& fiber, runtime::Network& peers) {
    const auto is_good = [&](const replica::JoinInfo& said) { return CheckJoins(said, config); };
    info = replica::AskToJoin(fiber, peers, others, is_good, fiber.now() + kJoinTimeout);
    return absl::OkStatus();
  }));
  if (absl::IsUnavailable(info.status())) {
    return absl::UnavailableError(absl::StrCat(
        "cannot fetch cluster info from peer urls: could not retrieve cluster information from "
        "the given URLs (",
        info.status().message(), "): start a member that has data first"));
  }
  return info;
}

}  // namespace

absl::StatusOr<std::optional<replica::Identity>> ReadIdentityBlocking(const std::string& data_dir) {
  absl::Status failure;
  for (const char* name : {"IDENTITY", "IDENTITY.copy"}) {
    const auto text = disk::ReadTextFileBlocking(
        absl::StrCat(data_dir, "/", replica::ShardPath(ShardId(0)), "/", name));
    if (absl::IsNotFound(text.status()) && failure.ok()) return std::nullopt;
    replica::Identity identity;
    const absl::Status decoded =
        text.ok() ? replica::DecodeIdentity(*text, &identity) : text.status();
    if (decoded.ok()) return identity;
    if (failure.ok()) failure = decoded;
  }
  return failure;
}

// A copy of a running member's directory would speak in that member's name and lock it out.
absl::Status CheckIsOwnDirectory(const replica::Identity& identity,
                                 const replica::NodeConfig& config) {
  // A member that joined may have the name and the address of the initial member that it replaced.
  const auto owner = std::ranges::find(identity.initial, identity.node, &replica::Member::id);
  if (owner == identity.initial.end()) return absl::OkStatus();
  for (const replica::Member& other : identity.initial) {
    if (other.id == identity.node || other.name != config.node.name ||
        !std::ranges::equal(other.peers, config.node.peer_advertise, replica::IsSameSocket)) {
      continue;
    }
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory belongs to member ", owner->name,
                     ", but --name and --initial-advertise-peer-urls are those of member ",
                     other.name, ": choose that member's --data-dir, or pass --name ", owner->name,
                     " if it has moved here"));
  }
  return absl::OkStatus();
}

absl::Status SettleIdentity(const std::string& data_dir, ServePlan& plan, runtime::Trace& trace) {
  replica::NodeConfig& config = plan.config;
  const std::optional<ClientOptions>& join = plan.join;
  ASSIGN_OR_RETURN(const std::optional<replica::Identity> identity, ReadIdentityBlocking(data_dir));
  if (identity) {
    RETURN_IF_ERROR(CheckIsOwnDirectory(*identity, config));
    replica::AdoptIdentity(*identity, config);
    return join ? CheckJoinsOwnCluster(*join, *identity, config) : absl::OkStatus();
  }
  if (config.is_restart) {
    return absl::FailedPreconditionError(absl::StrCat(
        "--data-dir ", data_dir, " was emptied while this member was starting: start it again"));
  }
  if (plan.is_state_auto) return BootstrapBlocking(*join, trace, config);
  const auto add_self = [&](Fiber& fiber, Client& client) {
    return AddSelf(fiber, client, config);
  };
  if (join) RETURN_IF_ERROR(AskCluster(*join, add_self));
  if (config.is_new_cluster) {
    config.node.is_new_cluster = true;
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const replica::JoinInfo info, Ask(config));
  replica::AdoptIdentity({.cluster = info.cluster,
                          .node = FindSelf(info.list, config)->id,
                          .initial = info.list.initial},
                         config);
  return absl::OkStatus();
}

}  // namespace lockstep::server
