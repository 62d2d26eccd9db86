#include "framework/node/safety/rival_watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/members/peer_address.h"
#include "framework/node/config/initial_cluster.h"
#include "framework/node/safety/running_members.h"

namespace lockstep::replica {
namespace {

constexpr uint8_t kRivalMethod = 9;  // for NodeCalls; the request is a rival's peer address
constexpr Duration kRivalPause = Milliseconds(500);
constexpr Duration kRivalTimeout = Seconds(1);
// Bridges a lost answer, or a restart of the rival.
constexpr Duration kRivalMemory = Seconds(5);

bool ListsAddress(const MemberList& list, const runtime::Address& address) {
  return std::ranges::any_of(list.members, [&](const Member& member) {
    return !member.peers.empty() && IsSameSocket(member.peers.front(), address);
  });
}

}  // namespace

ClusterId AutoCreatedCluster(NodeId creator) { return IdOfCluster({creator}, ""); }

bool IsAutoCreated(const JoinInfo& cluster) {
  const std::vector<Member>& initial = cluster.list.initial;
  return initial.size() == 1 && cluster.cluster == AutoCreatedCluster(initial.front().id);
}

void RivalWatch::Run(Fiber& fiber) {
  const NodeCalls::Handler note = [this](Fiber&, std::string address, MonoTime) {
    if (suspects_.size() < kHostingMembersMax) suspects_.insert(std::move(address));
    return std::string();
  };
  fiber::Scope scope(environment_.scheduler);
  scope.Spawn("rivals.hear",
              [&](Fiber& own) { first_.node_calls().Serve(own, kRivalMethod, note); });
  // Running peers dial within this time, so the first round knows of them.
  fiber.SleepFor(kRivalPause / 2);
  for (;; fiber.SleepFor(kRivalPause)) {
    RunRound(fiber);
    has_looked_.Set();
  }
}

absl::Status RivalWatch::Check(Fiber& fiber) {
  if (!has_looked_.Wait(fiber, fiber.now() + kRivalTimeout))
    return absl::UnavailableError("this node is looking for other clusters");
  return finding_.empty() ? absl::OkStatus() : absl::FailedPreconditionError(finding_);
}

void RivalWatch::RunRound(Fiber& fiber) {
  Shard& shard = *first_.local().shard;
  const JoinInfo own{options_.cluster, *shard.members()};
  Addresses addresses = std::exchange(suspects_, {});
  addresses.merge(shard.TakeStrangers());
  // Two restored clusters do not list each other, so neither dials.
  for (const runtime::Address& address : options_.bootstrap_peers) {
    if (!IsAutoCreated(own) && !ListsAddress(own.list, address)) addresses.insert(address);
  }
  for (const auto& [address, other] : AskForJoinInfos(fiber, environment_.network, addresses)) {
    if (MustYield(fiber, own, other)) return Yield(fiber, own, address, other.cluster);
  }
  if (fiber.now() - found_at_ > kRivalMemory) finding_.clear();
}

bool RivalWatch::MustYield(Fiber& fiber, const JoinInfo& own, const JoinInfo& other) {
  if (other.cluster == own.cluster) return false;
  // An unrelated cluster, which has reached this node through a stale DNS record, lists other
  // names.
  const auto is_claimed = [&](const runtime::Address& address) {
    return ListsAddress(other.list, address);
  };
  const bool overlaps = std::ranges::any_of(own.list.members, [&](const Member& member) {
    return std::ranges::any_of(member.peers, is_claimed);
  });
  if (IsAutoCreated(own)) return overlaps;
  // An operator has chosen this data, so a leftover that cannot serve is no reason to give way.
  return (overlaps || std::ranges::any_of(options_.bootstrap_peers, is_claimed)) &&
         HasRunningMajority(fiber, environment_.network, other);
}

void RivalWatch::Yield(Fiber& fiber, const JoinInfo& own, const runtime::Address& address,
                       ClusterId other) {
  const bool is_news = finding_.empty();
  finding_ = absl::StrCat(
      "this node is in cluster ", absl::Hex(own.cluster.value()),
      ", but a member with data of cluster ", absl::Hex(other.value()), " runs at ", address,
      " for the same peer URLs. Either may have the only copy of some writes: keep all data "
      "directories, and stop "
      "the members of one cluster (docs/operations/membership.md, \"Two clusters\")");
  found_at_ = fiber.now();
  if (is_news)
    environment_.trace.Emit(runtime::TraceLevel::kError, "bootstrap.second_cluster",
                            {{"reason", finding_}});
  // The rival dials only the addresses that it knows.
  const MonoTime deadline = fiber.now() + kRivalTimeout;
  for (const Member& member : own.list.members)
    first_.node_calls().Call(fiber, member.id, kRivalMethod, address, deadline).IgnoreError();
}

}  // namespace lockstep::replica
