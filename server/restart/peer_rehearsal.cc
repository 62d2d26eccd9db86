#include "server/restart/peer_rehearsal.h"

#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/members/peer_address.h"
#include "net/bind_probe.h"
#include "net/socket_address.h"
#include "server/backups/offloaded.h"
#include "server/bootstrap/force_check.h"
#include "server/directory/forced_mark.h"
#include "server/restart/host_rehearsal.h"
#include "server/serve_identity.h"

namespace lockstep::server {
namespace {

// The network as a start sees it, when the member's earlier process has ended.
class NetworkWithoutMember final : public runtime::Network {
 public:
  NetworkWithoutMember(runtime::Network& below, const replica::Member& member)
      : below_(below), member_(member) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    if (std::ranges::count(member_.peers, address) > 0)
      return absl::UnavailableError("it has stopped");
    return below_.Dial(fiber, address, deadline);
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    return below_.Listen(address);
  }

 private:
  runtime::Network& below_;
  const replica::Member& member_;
};

bool ListensEverywhereFor(const runtime::Address& listen, const runtime::Address& dialed) {
  const std::string port = PortOfAddress(dialed);
  const runtime::Address bound = replica::WithoutScheme(listen);
  return bound == port || bound == "0.0.0.0" + port || bound == "[::]" + port;
}

}  // namespace

// A proxy or a name may stand between the two addresses. But if that led to the new one, the
// running process would have it, and it could not be bound.
void CheckStaysReachableBlocking(const replica::NodeConfig& config, const replica::MemberList& list,
                                 std::vector<diagnostics::Obstacle>& obstacles) {
  const replica::Member* const self = list.Find(config.self);
  if (self == nullptr || list.members.size() == 1) return;
  const std::vector<runtime::Address>& listen = config.node.peer_listen;
  for (size_t i = 0; i < std::min(listen.size(), self->peers.size()); ++i) {
    if (absl::StartsWith(listen[i], net::kUnixPrefix) ||
        replica::IsSameSocket(listen[i], self->peers[i]) ||
        ListensEverywhereFor(listen[i], self->peers[i]) ||
        !net::ProbeBindingBlocking(replica::WithoutScheme(listen[i])).ok())
      continue;
    obstacles.push_back(
        {absl::StrCat("its peers dial ", self->peers[i], ", but it would listen at ", listen[i]),
         "Correct --listen-peer-urls, or change its URL first with lockstep member update."});
  }
}

void CheckStaysServingBlocking(const replica::NodeConfig& running, const replica::NodeConfig& next,
                               std::vector<diagnostics::Obstacle>& obstacles) {
  const auto serves = [](const replica::NodeConfig& config, const std::string& url) {
    return std::ranges::any_of(config.node.client_listen, [&](const runtime::Address& listen) {
      return replica::IsSameSocket(listen, url) || ListensEverywhereFor(listen, url);
    });
  };
  // An address that is taken may be the running socket under another name.
  const auto may_serve = [&](const std::string& url) {
    return std::ranges::any_of(next.node.client_listen, [&](const runtime::Address& listen) {
      return PortOfAddress(listen) == PortOfAddress(url) &&
             !net::ProbeBindingBlocking(replica::WithoutScheme(listen)).ok();
    });
  };
  for (const std::string& url : next.node.client_urls) {
    if (!serves(running, url) || serves(next, url) || may_serve(url)) continue;
    obstacles.push_back({absl::StrCat("it advertises ", url, ", but would no longer listen there"),
                         "Correct --listen-client-urls or --advertise-client-urls."});
  }
}

void CheckForcedStart(Fiber& fiber, runtime::Offload& offload, runtime::Network& peers,
                      const ServePlan& plan, const replica::MemberList& list,
                      std::vector<diagnostics::Obstacle>& obstacles) {
  const replica::Member* const self = list.Find(plan.config.self);
  if (!plan.forces_new_cluster || self == nullptr) return;
  const auto identity =
      Offloaded(fiber, offload, [&] { return ReadIdentityBlocking(plan.data_dir); });
  if (!identity.ok() || !identity->has_value()) return;
  const ForcedMember member{{(*identity)->cluster, list}, self->id, Offloaded(fiber, offload, [&] {
                              return HasForcedMarkBlocking(plan.data_dir);
                            })};
  NetworkWithoutMember others(peers, *self);
  const absl::Status allowed = MayForceNewCluster(fiber, others, plan.config.node, member).status();
  if (!allowed.ok())
    obstacles.push_back(
        {std::string(allowed.message()), "Remove the flag from its configuration."});
}

}  // namespace lockstep::server
