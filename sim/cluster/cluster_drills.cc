// Drills at the end of a run. While disasters go on, nobody can say how soon there has to be a
// leader. In a healed, idle cluster one can.
#include <algorithm>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::sim {
namespace {

// A split vote or a late heartbeat may spoil an attempt; a bug spoils all.
constexpr uint64_t kDrillAttempts = 5;
// To notice the silence, to wait for a promise, and to draw a timeout of up to twice the shortest.
constexpr int kElectionTimeoutsMax = 5;
// With shorter timeouts, the messages and data syncs of an election take much of one.
constexpr Duration kFastFailoverTimeoutMin = Milliseconds(500);
constexpr Duration kWholeAgain = Seconds(60);
constexpr Duration kDrillLook = Milliseconds(10);

// How often candidates have got in each other's way, or a leader has given up.
uint64_t CountContests(World& world) {
  uint64_t count = 0;
  for (const char* const mark :
       {"raft.pre_vote_lost", "raft.election_lost", "raft.election_undecided",
        "raft.vote_refused_by_log", "raft.vote_already_given", "raft.vote_ignored_for_leader",
        "raft.leader_without_quorum", "raft.yielded_to_priority", "raft.lets_others_lead"}) {
    if (const auto found = world.marks().find(mark); found != world.marks().end())
      count += found->second;
  }
  return count;
}

// Healing repairs neither a half-open connection nor a clock that stands still.
bool MayFaultLinger(World& world) {
  return world.faults().of(FaultClass::kSilentReset) > 0 ||
         WasReached(world, {"clock.stood_still"});
}

}  // namespace

bool Cluster::HasDrills() {
  if (world_.rates().drills == 0) return false;
  // A node whose corrupt files have all been replaced is as good as any other.
  const auto is_corrupt = [this](const auto& node) {
    return nemesis_->atlas().Spoiled(node->id().value() - 1) ||
           HasCorruptSectors(*node->disk().Find(""));
  };
  const bool was_corrupted = WasReached(world_, kMarkFileCorrupted) || WasMisdirected(world_);
  return !Exempts(was_corrupted && std::ranges::any_of(nodes_, is_corrupt),
                  {"exemption.no_drill_on_corrupt_disk"});
}

std::optional<checkers::Violation> Cluster::CheckLeadership() {
  if (!HasDrills() || Core().size() != nodes_.size() || shape_.spares > 0 || shape_.nodes < 3) {
    return std::nullopt;
  }
  const bool cuts_link =
      world_.rates().outage_checks != 0 && world_.draws().Chance("drill.cut_link", 0, kMillion / 2);
  const auto drill = cuts_link ? Drill::kCutLink
                               : static_cast<Drill>(world_.draws().Range("drill.kind", 0, 0, 2, 0));
  std::string failure;
  uint64_t attempt = 0;
  for (;; ++attempt) {
    const uint64_t contests = CountContests(world_);
    std::optional<Leadership> before;
    const bool is_whole = RunUntilTrue(kWholeAgain, [&] {
      before = NewestLeadership();
      return before.has_value() && Converged();
    });
    if (!is_whole) {
      return checkers::Violation{"liveness", "not whole again after a drill: " + DescribeProgress(),
                                 "cluster"};
    }
    failure = cuts_link                   ? OutlastCutLink(*before, attempt)
              : drill == Drill::kHandOver ? HandOver(*before, attempt)
                                          : FailOver(*before, drill);
    if (failure.empty()) return std::nullopt;
    const bool has_cause =
        CountContests(world_) > contests || (attempt == 0 && MayFaultLinger(world_));
    if (!Exempts(attempt + 1 < kDrillAttempts && has_cause, {"exemption.drill_repeated"})) break;
  }
  return checkers::Violation{cuts_link                   ? "outage"
                             : drill == Drill::kHandOver ? "hand-over"
                                                         : "failover",
                             absl::StrCat(failure, "; failed attempts: ", attempt + 1), "cluster"};
}

// The term tells a hand-over from an election that the heir happened to win after it failed.
std::string Cluster::HandOver(const Leadership& before, uint64_t attempt) {
  SimNode& leader = *nodes_[before.target];
  const size_t heir = (before.target + 1 + attempt % (nodes_.size() - 1)) % nodes_.size();
  fiber::Scope scope(ShardOf(leader, kGroup)->environment().scheduler);
  scope.Spawn("oracle.hand_over",
              [replica = ReplicaOf(leader, kGroup), to = nodes_[heir]->id()](Fiber& fiber) {
                // Returns at once. The drill looks for the outcome itself.
                replica->TransferLeadership(fiber, to, fiber.now()).IgnoreError();
              });
  const auto after = AwaitLeadership(before, kElectionTimeoutsMax * ElectionTimeouts().second);
  if (after && after->target == heir && after->term == before.term + 1) return "";
  return "a leader handed over to a follower that had everything, which did not lead the next term";
}

std::string Cluster::FailOver(const Leadership& before, Drill drill) {
  SimNode& leader = *nodes_[before.target];
  const auto [shortest, longest] = ElectionTimeouts();
  Duration limit = kElectionTimeoutsMax * longest;
  if (drill == Drill::kKill) {
    // Its connections close, so nobody has to wait for a timeout, unless for a promise.
    if (!shape_.read_lease && shortest >= kFastFailoverTimeoutMin) limit = shortest / 2;
    leader.Kill();
  } else {
    for (const auto& other : nodes_) {
      if (other.get() == &leader) continue;
      network_.Cut(leader.host(), other->host());
      network_.Cut(other->host(), leader.host());
    }
  }
  const bool is_led = AwaitLeadership(before, limit).has_value();
  network_.RestoreAll();
  if (leader.state() == SimNode::State::kOff) Boot(leader);
  if (is_led) return "";
  return absl::StrCat("the leader was ", drill == Drill::kKill ? "killed" : "cut off",
                      " and nobody else led within ", limit / Milliseconds(1), " ms");
}

std::optional<Cluster::Leadership> Cluster::NewestLeadership() {
  std::optional<Leadership> newest;
  for (size_t target = 0; target < nodes_.size(); ++target) {
    replica::Replica* const replica = ReplicaOf(*nodes_[target], kGroup);
    if (replica == nullptr) continue;
    const replica::ReplicaStatus status = replica->status();
    if (status.role != raft::Role::kLeader || (newest && newest->term > status.term)) continue;
    newest = Leadership{target, status.term};
  }
  return newest;
}

std::optional<Cluster::Leadership> Cluster::AwaitLeadership(const Leadership& before,
                                                            Duration limit) {
  std::optional<Leadership> newest;
  const bool has_changed = RunUntilTrue(limit, [&] {
    newest = NewestLeadership();
    return newest && newest->term > before.term;
  });
  return has_changed ? newest : std::nullopt;
}

bool Cluster::RunUntilTrue(Duration limit, absl::FunctionRef<bool()> done) {
  const VirtualTime end = world_.now() + limit;
  while (!done()) {
    if (world_.now() >= end) return false;
    world_.RunFor(kDrillLook);
  }
  return true;
}

}  // namespace lockstep::sim
