#include "cli/serve_identity.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/command_loop.h"
#include "cli/serve_join.h"
#include "cli/tls_files.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls_network.h"
#include "framework/fiber/scheduler.h"
#include "framework/node/identity.h"
#include "framework/node/join.h"

namespace lockstep::cli {
namespace {

constexpr Duration kJoinTimeout = Seconds(10);

// Nothing is claimed: nothing.
absl::StatusOr<std::optional<replica::Identity>> ReadIdentity(const std::string& data_dir) {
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

void SetMembers(const std::vector<replica::Member>& members, replica::NodeOptions& node) {
  node.members.clear();
  node.names.clear();
  for (const replica::Member& member : members) {
    node.members[member.id] = member.peers;
    node.names[member.id] = member.name;
  }
}

bool Contains(const std::vector<replica::Member>& members, NodeId id) {
  return std::any_of(members.begin(), members.end(),
                     [id](const replica::Member& member) { return member.id == id; });
}

// The flags name the members that the directory began with. (Their ids are made of URLs and token.)
// The cluster's id may differ all the same: a cluster that was restored has one of its own.
bool NamesTheSame(const replica::Identity& identity, const replica::NodeConfig& config) {
  return identity.node == config.self && identity.initial.size() == config.node.members.size() &&
         std::all_of(identity.initial.begin(), identity.initial.end(),
                     [&](const replica::Member& member) {
                       return config.node.members.contains(member.id);
                     });
}

void Resume(const replica::Identity& identity, replica::NodeConfig& config) {
  const bool is_initial = Contains(identity.initial, identity.node);
  // (Of a version that is no longer read.)
  if (identity.initial.empty()) return;
  const bool names_cluster = config.is_new_cluster && config.names_cluster;
  if (is_initial && names_cluster && !NamesTheSame(identity, config)) return;
  config.node.cluster = identity.cluster;
  config.self = identity.node;
  SetMembers(identity.initial, config.node);
}

// The member that is reached where this node is, by whatever order of its shards.
const replica::Member* FindSelf(const replica::MemberList& list,
                                const replica::NodeConfig& config) {
  for (const replica::Member& member : list.members) {
    if (member.peers == config.node.peer_advertise) return &member;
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

// Leaves `tls` empty if peers talk in the clear.
absl::Status OpenTls(Fiber& fiber, const edge::TlsDevices& devices,
                     const replica::NodeConfig& config, std::unique_ptr<edge::TlsNetwork>& tls) {
  if (!config.peer_tls) return absl::OkStatus();
  edge::TlsOptions options;
  options.policy = config.peer_tls->policy;
  options.load = [port = *config.peer_tls](Fiber&) { return ReadCredentialsBlocking(port); };
  ASSIGN_OR_RETURN(tls, edge::TlsNetwork::Open(fiber, devices, std::move(options)));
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
  std::unique_ptr<edge::TlsNetwork> tls;
  absl::StatusOr<replica::JoinInfo> info;
  loop.Run("join", [&](Fiber& fiber) {
    const absl::Status opened = OpenTls(fiber, loop.devices(), config, tls);
    if (!opened.ok()) {
      info = opened;
      return;
    }
    runtime::Network& plain = loop.devices().network;
    const auto is_good = [&](const replica::JoinInfo& said) { return CheckJoins(said, config); };
    info = replica::AskToJoin(fiber, tls != nullptr ? *tls : plain, others, is_good,
                              fiber.now() + kJoinTimeout);
  });
  if (absl::IsUnavailable(info.status())) {
    return absl::UnavailableError(absl::StrCat(
        "cannot fetch cluster info from peer urls: could not retrieve cluster information from "
        "the given URLs (",
        info.status().message(), "): start a member that has data first"));
  }
  return info;
}

}  // namespace

absl::Status SettleIdentity(const std::string& data_dir, replica::NodeConfig& config,
                            const std::optional<ClientOptions>& join) {
  ASSIGN_OR_RETURN(const std::optional<replica::Identity> identity, ReadIdentity(data_dir));
  if (identity) {
    Resume(*identity, config);
    return join ? CheckSameClusterBlocking(*join, identity->cluster) : absl::OkStatus();
  }
  if (join) RETURN_IF_ERROR(AddSelfBlocking(*join, config));
  if (config.is_new_cluster) {
    config.node.is_new_cluster = true;
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const replica::JoinInfo info, Ask(config));
  config.node.cluster = info.cluster;
  config.self = FindSelf(info.list, config)->id;
  SetMembers(info.list.initial, config.node);
  return absl::OkStatus();
}

}  // namespace lockstep::cli
