#include "framework/node/safety/running_members.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "framework/fiber/parallel.h"
#include "framework/members/lineage.h"
#include "framework/node/peers/join.h"

namespace lockstep::replica {

std::map<runtime::Address, JoinInfo> AskForJoinInfos(Fiber& fiber, runtime::Network& network,
                                                     const std::set<runtime::Address>& addresses) {
  std::map<runtime::Address, JoinInfo> answers;
  const std::vector<runtime::Address> all(addresses.begin(), addresses.end());
  fiber::RunInParallel(fiber, "rivals.ask", all.size(), [&](Fiber& own, size_t i) {
    auto info = AskForJoinInfo(own, network, all[i], own.now() + Seconds(1));
    if (info.ok()) answers[all[i]] = *std::move(info);
  });
  return answers;
}

bool HasRunningMajority(Fiber& fiber, runtime::Network& network, const JoinInfo& cluster,
                        NodeId starting) {
  std::set<runtime::Address> asked;
  int unasked = 0;
  for (const Member& member : cluster.list.members) {
    if (member.is_learner || !member.has_started() || member.peers.empty()) continue;
    if (member.id == starting) {
      unasked = 1;
    } else if (asked.size() < kHostingMembersMax) {
      asked.insert(member.peers.front());
    }
  }
  const auto is_running = [&](const auto& answer) {
    return answer.second.cluster == cluster.cluster &&
           !AreOtherHistories(answer.second.list, cluster.list);
  };
  const auto running = std::ranges::count_if(AskForJoinInfos(fiber, network, asked), is_running);
  return 2 * (running + unasked) > std::ssize(asked) + unasked;
}

}  // namespace lockstep::replica
