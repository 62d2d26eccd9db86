#include "server/bootstrap/auto_bootstrap.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/members/member_change.h"
#include "framework/node/config/initial_cluster.h"
#include "framework/node/peers/join.h"
#include "framework/node/peers/peer_transport.h"
#include "framework/node/safety/rivalry.h"
#include "server/serve_join.h"

namespace lockstep::server {
namespace {

constexpr Duration kBootstrapPause = Milliseconds(250);
constexpr Duration kBootstrapLogInterval = Seconds(10);
constexpr Duration kPeerQueryTimeout = Seconds(2);
// Members redial far more often than both.
constexpr Duration kDialMemory = Seconds(30);
constexpr Duration kCreationDelay = Milliseconds(500);
constexpr size_t kPeerQueriesMax = 64;

// Refuses every hello with the text that `notice` returns. Suspends until it is cancelled.
[[noreturn]] void RefusePeers(Fiber& fiber, runtime::Listener& listener,
                              fiber::Scheduler& scheduler,
                              const std::function<std::string(const wire::Hello&)>& notice) {
  fiber::Scope queries(scheduler);
  for (;;) {
    auto accepted = listener.Accept(fiber);
    if (!accepted.ok() || queries.size() >= kPeerQueriesMax) {
      fiber.SleepFor(kBootstrapPause);
      continue;
    }
    const std::shared_ptr<runtime::Stream> stream = *std::move(accepted);
    queries.Spawn("bootstrap.query", [stream, &notice](Fiber& query) {
      stream->SetReadDeadline(query.now() + kPeerQueryTimeout);
      stream->SetWriteDeadline(query.now() + kPeerQueryTimeout);
      wire::FrameDecoder decoder;
      const auto frame = replica::ReadFrame(query, *stream, decoder);
      const auto* const hello = frame.ok() ? std::get_if<wire::Hello>(&*frame) : nullptr;
      if (hello == nullptr) return;
      std::string answer;
      wire::EncodeFrame(wire::HelloAnswer{wire::HelloRefusal::kNotMeant, notice(*hello), {}},
                        &answer);
      stream->Write(query, answer).IgnoreError();
    });
  }
}

// UNAVAILABLE from any step means that the node waits and tries again.
class AutoBootstrap final {
 public:
  AutoBootstrap(fiber::Scheduler& scheduler, const BootstrapDevices& devices,
                replica::NodeConfig& config)
      : scheduler_(scheduler), devices_(devices), config_(config) {}

  absl::Status Run(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto listener, devices_.peers.Listen(config_.node.peer_listen.front()));
    fiber::Scope scope(scheduler_);
    scope.Spawn("bootstrap.listen", [&](Fiber& listening) {
      RefusePeers(listening, *listener, scope.scheduler(),
                  std::bind_front(&AutoBootstrap::Answer, this));
    });
    MonoTime next_log = fiber.now();
    do {
      absl::Status tried = JoinOrCreate(fiber);
      if (!absl::IsUnavailable(tried)) return tried;
      if (fiber.now() < next_log) continue;
      devices_.trace.Emit(runtime::TraceLevel::kWarning, "bootstrap.waiting",
                          {{"reason", tried.message()}});
      next_log = fiber.now() + kBootstrapLogInterval;
    } while (!devices_.interrupted.Wait(fiber, fiber.now() + kBootstrapPause));
    return absl::CancelledError("stopped before it became a member");
  }

 private:
  // Members with data dial their old peers, also those that --join does not lead to.
  std::string Answer(const wire::Hello& hello) {
    if (hello.purpose != wire::Purpose::kJoin) dialed_at_ = scheduler_.now();
    return NoDataNotice(config_.node.name) +
           (IsDialed() ? "; but a member with data dials it" : "");
  }

  bool IsDialed() const { return dialed_at_ && scheduler_.now() - *dialed_at_ < kDialMemory; }

  absl::Status JoinOrCreate(Fiber& fiber) {
    // A node with a running member's URL must not replace that member.
    RETURN_IF_ERROR(CheckHasNoData(fiber, config_.node.name, config_.node.peer_advertise.front(),
                                   /*may_be_dialed=*/true));
    // A new connection may reach another member behind the same name.
    ASSIGN_OR_RETURN(const auto client, devices_.connect(fiber));
    const Client::Answer listed = ListMembersForJoin(fiber, *client, true);
    has_seen_cluster_ |= listed.ok() || listed.is_seen;
    if (listed.ok())
      return JoinAsNewMember(fiber, *client, devices_.peers, listed.last.response, devices_.random,
                             devices_.trace, config_);
    if (!listed.may_pass()) return JoinFailure(listed, config_);
    if (has_seen_cluster_ || IsDialed()) {
      return absl::UnavailableError("the cluster exists, but has no quorum or is unreachable: " +
                                    listed.failures);
    }
    if (config_.node.name != Creator()) {
      return absl::UnavailableError(absl::StrCat("no cluster answers at --join (", listed.failures,
                                                 "), and only ", Creator(), " may create one"));
    }
    RETURN_IF_ERROR(CheckNoneHasData(fiber));
    const MonoTime dialed_by = std::max(fiber.now(), started_ + LongestSilence()) + kCreationDelay;
    if (devices_.interrupted.Wait(fiber, dialed_by))
      return absl::CancelledError("stopped before it became a member");
    RETURN_IF_ERROR(CheckNoneHasData(fiber));
    Create();
    return absl::OkStatus();
  }

  // A machine that loses power closes no connection. A member with data dials this node again only
  // after it has sent a vote request or an echo, or has given up on an earlier message.
  Duration LongestSilence() const {
    const replica::NodeOptions& node = config_.node;
    return std::max<Duration>({2 * node.raft.election_ticks * node.tick, node.echo_interval,
                               replica::PeerTransportOptions().delivery_timeout});
  }

  absl::Status CheckNoneHasData(Fiber& fiber) {
    for (const auto& [id, name] : config_.node.names)
      RETURN_IF_ERROR(CheckHasNoData(fiber, name, config_.node.members.at(id).front(),
                                     /*may_be_dialed=*/false));
    return absl::OkStatus();
  }

  absl::Status CheckHasNoData(Fiber& fiber, const std::string& name,
                              const runtime::Address& address, bool may_be_dialed) {
    const auto info =
        replica::AskForJoinInfo(fiber, devices_.peers, address, fiber.now() + kPeerQueryTimeout);
    if (info.status().message() == NoDataNotice(name)) return absl::OkStatus();
    if (may_be_dialed && absl::StartsWith(info.status().message(), NoDataNotice(name) + ";"))
      return absl::OkStatus();
    if (info.ok()) {
      has_seen_cluster_ = true;
      return absl::UnavailableError(
          absl::StrCat("a member with data runs at ", address,
                       ": check --join and --initial-advertise-peer-urls"));
    }
    return absl::UnavailableError(absl::StrCat(
        name, " at ", address, " must confirm that it has no data and the same --initial-cluster: ",
        info.status().message()));
  }

  // Random ids keep the members of an earlier cluster with the same flags out of this one.
  void Create() {
    replica::Member self;
    self.id = replica::DrawMemberId(devices_.random);
    self.name = config_.node.name;
    self.peers = config_.node.peer_advertise;
    replica::AdoptIdentity(
        {.cluster = replica::AutoCreatedCluster(self.id), .node = self.id, .initial = {self}},
        config_);
    config_.node.is_new_cluster = true;
    devices_.trace.Emit(runtime::TraceLevel::kInfo, "bootstrap.created",
                        {{"cluster", absl::StrCat(absl::Hex(config_.node.cluster.value()))}});
  }

  const std::string& Creator() const {
    return std::ranges::min_element(config_.node.names, {},
                                    [](const auto& one) { return one.second; })
        ->second;
  }

  // Part of the peer protocol: nodes compare this text.
  std::string NoDataNotice(const std::string& name) const {
    return absl::StrCat(name, " has no data; initial cluster ",
                        absl::Hex(config_.node.cluster.value()), ", creator ", Creator());
  }

  fiber::Scheduler& scheduler_;
  const BootstrapDevices& devices_;
  replica::NodeConfig& config_;
  const MonoTime started_ = scheduler_.now();
  bool has_seen_cluster_ = false;
  std::optional<MonoTime> dialed_at_;
};

}  // namespace

absl::StatusOr<replica::NodeConfig> ParseAutoConfig(const replica::NodeSettings& settings) {
  ASSIGN_OR_RETURN(const auto members, replica::ParseInitialCluster(settings.initial_cluster));
  if (members.empty()) {
    return absl::InvalidArgumentError(
        "--initial-cluster-state auto needs --initial-cluster: name the first members");
  }
  if (std::ranges::count(members, settings.name, &replica::InitialMember::name) > 0)
    return replica::ParseNodeConfig(settings);
  replica::NodeSettings alone = settings;
  alone.initial_cluster.clear();
  ASSIGN_OR_RETURN(replica::NodeConfig config, replica::ParseNodeConfig(alone));
  replica::NodeSettings first = settings;
  first.name = members.front().name;
  first.initial_advertise_peer_urls = absl::StrJoin(members.front().urls, ",");
  ASSIGN_OR_RETURN(const replica::NodeConfig initial, replica::ParseMembership(first));
  config.node.cluster = initial.node.cluster;
  config.node.members = initial.node.members;
  config.node.names = initial.node.names;
  return config;
}

bool IsSupplanted(Fiber& fiber, runtime::Network& peers, const replica::Identity& identity,
                  const replica::NodeConfig& config) {
  for (const runtime::Address& address : config.node.bootstrap_peers) {
    const auto other =
        replica::AskForJoinInfo(fiber, peers, address, fiber.now() + kPeerQueryTimeout);
    if (!other.ok() || other->cluster == identity.cluster || !replica::IsAutoCreated(*other))
      continue;
    const replica::Member& creator = other->list.initial.front();
    if (std::ranges::count(identity.initial, creator.peers, &replica::Member::peers) > 0)
      return true;
  }
  return false;
}

absl::Status Bootstrap(Fiber& fiber, const BootstrapDevices& devices, replica::NodeConfig& config) {
  return AutoBootstrap(fiber.scheduler(), devices, config).Run(fiber);
}

}  // namespace lockstep::server
