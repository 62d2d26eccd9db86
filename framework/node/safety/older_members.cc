#include "framework/node/safety/older_members.h"

#include <vector>

#include "framework/fiber/parallel.h"
#include "framework/node/directory/identity.h"
#include "framework/node/peers/join.h"
#include "framework/node/safety/rivalry.h"

namespace lockstep::replica {

bool IsOlderFormerMember(const NodeMembers& members, const wire::Hello& hello) {
  return hello.newest() < kLineageVersion && hello.history == 0 &&
         IsRestoredFrom(members.self().cluster, hello.cluster) && members.list() != nullptr &&
         members.list()->FindRemoved(hello.node) != nullptr;
}

bool MustEndOlderMembers(Fiber& fiber, runtime::Network& network, std::string_view own_report,
                         ClusterId origin) {
  const absl::StatusOr<HistoryReport> own = DecodeHistoryReport(own_report);
  if (!own.ok() || !HasWrittenSinceRecovery(*own)) return false;
  // In a rolling upgrade, a member with this release can speak for them. They may serve meanwhile,
  // so the wait is short.
  const MonoTime deadline = fiber.now() + Milliseconds(300);
  const std::vector<RemovedMember>& removed = own->cluster.list.removed;
  bool have_kept_serving = false;
  fiber::RunInParallel(fiber, "rivals.ask", removed.size(), [&](Fiber& asking, size_t i) {
    const std::vector<runtime::Address>& peers = removed[i].member.peers;
    if (peers.empty()) return;
    const auto report =
        DecodeHistoryReport(AskForReport(asking, network, peers.front(), deadline).value_or(""));
    have_kept_serving |= report.ok() && report->cluster.cluster == origin &&
                         report->is_established && report->has_leader;
  });
  return !have_kept_serving;
}

}  // namespace lockstep::replica
