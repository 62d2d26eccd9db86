#include "server/bootstrap/force_check.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "framework/members/lineage.h"
#include "framework/node/safety/running_members.h"

namespace lockstep::server {
namespace {

// Compares only the port, because a node may listen on all addresses or advertise a name.
bool TakesCallsFor(const replica::NodeOptions& node, const runtime::Address& address) {
  const auto port_of = [](std::string_view one) { return one.substr(one.rfind(':') + 1); };
  const auto has_port = [&](std::string_view own) { return port_of(own) == port_of(address); };
  return std::ranges::any_of(node.peer_listen, has_port) ||
         std::ranges::any_of(node.peer_advertise, has_port);
}

}  // namespace

absl::StatusOr<bool> MayForceNewCluster(Fiber& fiber, runtime::Network& peers,
                                        const replica::NodeOptions& node,
                                        const ForcedMember& member) {
  replica::JoinInfo newest = member.cluster;
  if (newest.list.members.size() < 2) return true;
  std::set<runtime::Address> addresses;
  for (const replica::Member& listed : newest.list.members) {
    if (!listed.peers.empty()) addresses.insert(listed.peers.front());
  }
  auto running = replica::AskForJoinInfos(fiber, peers, addresses);
  std::erase_if(running, [&](const auto& one) {
    return one.second.cluster != newest.cluster ||
           replica::AreOtherHistories(one.second.list, newest.list);
  });
  for (const auto& [address, info] : running) {
    if (info.list.version > newest.list.version) newest = info;
  }
  // The members never dial a copy of the directory that runs elsewhere, so it cannot remove them.
  const replica::Member* const self = newest.list.Find(member.id);
  const bool is_dialed = self != nullptr && !self->peers.empty() &&
                         !running.contains(self->peers.front()) &&
                         TakesCallsFor(node, self->peers.front());
  const bool has_quorum = is_dialed && replica::HasRunningMajority(fiber, peers, newest, member.id);
  if (has_quorum && member.is_flag_left_on) return false;
  if (has_quorum && !running.empty()) {
    return absl::FailedPreconditionError(
        "--force-new-cluster would remove running members that form a majority with this one, and "
        "may have newer writes: start without the flag. To recover from this member anyway, stop "
        "all others first. The data is unchanged");
  }
  if (!member.is_flag_left_on) return true;
  return absl::FailedPreconditionError(
      "--force-new-cluster is still set from an earlier start, and would remove the members that "
      "were added since: start without the flag. If the quorum is lost again, delete the file "
      "FORCED in --data-dir and keep the flag. The data is unchanged");
}

}  // namespace lockstep::server
