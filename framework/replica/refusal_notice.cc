#include "framework/replica/refusal_notice.h"

#include <utility>
#include <vector>

#include "framework/raft/configuration.h"

namespace lockstep::replica {
namespace {

constexpr int kRefusalNotices = 20;
constexpr Duration kRefusalNoticePause = Milliseconds(50);
constexpr size_t kNoticedOutcomesMax = 16'384;

}  // namespace

void SendRefusalNotices(Fiber& fiber, const Replica& replica, GroupOutcomes known, PeerLink& link) {
  std::vector<NodeId> peers = raft::Members(replica.status().configuration);
  std::erase(peers, replica.ids().NodeOf(replica.id()));
  if (peers.empty()) return;
  if (known.outcomes.size() > kNoticedOutcomesMax) {
    known.DropUpTo(known.end() - (kNoticedOutcomesMax + 1));
  }
  // An older program takes it for the report of a member that keeps no hashes.
  wire::StateReport notice;
  notice.group = replica.group();
  AppendOutcomeRecord(notice.group, {}, known.first, known.outcomes, notice.keys);
  for (int i = 0; i < kRefusalNotices; ++i) {
    for (const NodeId peer : peers) {
      if (link.VersionOf(peer) >= wire::kStateReportsVersion) link.SendFrame(peer, notice);
    }
    fiber.SleepFor(kRefusalNoticePause);
  }
}

std::optional<GroupOutcomes> ReadRefusalNotice(const wire::StateReport& report) {
  if (!report.hashes.empty() || report.keys.empty()) return std::nullopt;
  ShardOutcomes groups;
  ReadOutcomeRecords(report.keys, groups);
  return std::move(groups[report.group]);
}

}  // namespace lockstep::replica
