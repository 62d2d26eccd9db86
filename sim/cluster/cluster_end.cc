// What is asked of the nodes in the end, when everything has been healed.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/log/log_names.h"
#include "framework/log/log_recovery.h"
#include "framework/node/directory/identity.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/command_journal.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/view_hash.h"

namespace lockstep::sim {
namespace {

// For one read, by any clock: a leader may have to be elected first.
constexpr Duration kReadLimit = Seconds(10);
constexpr int kReadAttempts = 4;
// What takes longer does not happen.
constexpr Duration kLongUniverse = Seconds(1000);

// (Where there is one group, it has no name.)
std::string Named(GroupId group) {
  return group == GroupId(1) ? "" : absl::StrCat(", group ", group.value());
}

// Until then, for so long at most, or until nothing happens any more.
void RunUntil(World& world, Duration limit, absl::FunctionRef<bool()> done) {
  const VirtualTime end = world.now() + limit;
  while (!done() && world.now() < end && world.Step()) {
  }
}

// Nothing if the replica is not open, or has moved away.
std::optional<raft::Configuration> ConfigurationOf(const replica::Replica* replica) {
  if (replica == nullptr || replica->is_dormant()) return std::nullopt;
  return replica->raft().configuration();
}

std::set<std::string> LogSegmentsOf(SimNode& node, uint32_t shards) {
  std::set<std::string> paths;
  for (uint32_t shard = 0; shard < shards; ++shard) {
    const std::string directory = replica::ShardPath(ShardId(shard)) + "/log";
    for (const std::string& name :
         node.disk().List(directory).value_or(std::vector<std::string>())) {
      if (replica::SequenceOf(name)) paths.insert(absl::StrCat(directory, "/", name));
    }
  }
  return paths;
}

}  // namespace

std::optional<checkers::Violation> Cluster::CompareStates(bool& met_damage) {
  for (const GroupId group : GroupsInUse()) {
    auto violation = CompareStatesOf(group, met_damage);
    if (violation || met_damage) return violation;
  }
  // The states are equal in the end, but production would have raised the divergence alarm.
  return compares_digests_ ? oracle_.differing_write() : std::nullopt;
}

std::optional<checkers::Violation> Cluster::CompareStatesOf(GroupId group, bool& met_damage) {
  struct Digest {
    bool done = false;
    absl::StatusOr<uint64_t> hash{absl::UnknownError("not read")};
    absl::Status invariants;
    raft::Index applied;
  };
  const std::vector<size_t> core = HoldersOf(group, Core());
  // Sessions store results, and two versions of a machine word a refusal differently.
  const machine::Column first =
      Exempts(oracle_.journal().has_refusals(), {"exemption.sessions_not_compared"})
          ? machine::Column::kPrimary
          : machine::Column::kSystem;
  std::vector<Digest> digests(core.size());
  std::vector<std::unique_ptr<fiber::Scope>> scopes;
  for (size_t i = 0; i < core.size(); ++i) {
    SimNode& node = *nodes_[core[i]];
    replica::Replica* replica = ReplicaOf(node, group);
    // Comparing the group before may have met damage, for which the node starts again.
    if (Exempts(replica == nullptr && hosted_.contains(group), {"exemption.comparison_repeated"})) {
      met_damage = true;
      return std::nullopt;
    }
    CHECK(replica != nullptr);
    scopes.push_back(std::make_unique<fiber::Scope>(ShardOf(node, group)->environment().scheduler));
    scopes.back()->Spawn("oracle.digest", [replica, first, &digest = digests[i]](Fiber& fiber) {
      const auto view = replica->Snapshot();
      digest.applied = replica->status().applied;
      digest.hash = HashView(fiber, *view, first);
      digest.invariants = replica->machine().CheckInvariants(fiber, *view);
      digest.done = true;
    });
  }
  RunUntil(world_, Seconds(60), [&] {
    return std::all_of(digests.begin(), digests.end(), [](const Digest& one) { return one.done; });
  });
  scopes.clear();
  // A sector that cannot be read is damage, too.
  const bool is_unreadable = world_.faults().of(FaultClass::kLatentSector) > 0;
  const auto tells_damage = [&](const absl::Status& status) {
    return absl::IsDataLoss(status) || (is_unreadable && absl::IsUnavailable(status));
  };
  for (size_t i = 0; i < core.size(); ++i) {
    met_damage |= MayHaveReadCorruption(world_, nemesis_->atlas(), core[i]) &&
                  (tells_damage(digests[i].invariants) || tells_damage(digests[i].hash.status()));
  }
  if (Exempts(met_damage, {"exemption.comparison_met_corruption"})) return std::nullopt;
  // Upkeep, such as the ticks of leases, goes on without clients. So a node may be an entry ahead.
  std::map<raft::Index, uint64_t> hashes;
  for (size_t i = 0; i < core.size(); ++i) {
    const std::string where = absl::StrCat("node ", nodes_[core[i]]->id().value(), Named(group));
    if (!digests[i].invariants.ok()) {
      return checkers::Violation{"state invariants", digests[i].invariants.ToString(), where};
    }
    const absl::StatusOr<uint64_t>& hash = digests[i].hash;
    if (!hash.ok()) return checkers::Violation{"convergence", hash.status().ToString(), where};
    if (hashes.emplace(digests[i].applied, *hash).first->second != *hash) {
      return checkers::Violation{"convergence",
                                 "its state differs from another node's at the same index", where};
    }
  }
  return std::nullopt;
}

std::optional<checkers::Violation> Cluster::CheckReads() {
  for (const size_t target : Core()) {
    SimNode& node = *nodes_[target];
    for (const GroupId group : GroupsInUse()) {
      const uint64_t failures = process_failures_;
      for (int attempt = 1; !HoldersOf(group, {target}).empty(); ++attempt) {
        const std::optional<raft::Configuration> before = ConfigurationOf(ReplicaOf(node, group));
        if (AnswersRead(node, group)) break;
        // A node that finds corruption just now starts again, and a replica may be moving.
        const bool has_cause = process_failures_ > failures || WasCorruptionRead(world_) ||
                               !before || before != ConfigurationOf(ReplicaOf(node, group)) ||
                               WasReached(world_, {"clock.stood_still"});
        if (Exempts(attempt < kReadAttempts && has_cause, {"exemption.final_read_repeated"}))
          continue;
        return checkers::Violation{"liveness", "answers no linearizable read after healing",
                                   absl::StrCat("node ", node.id().value(), Named(group))};
      }
    }
  }
  return std::nullopt;
}

bool Cluster::AnswersRead(SimNode& node, GroupId group) {
  replica::Replica* replica = ReplicaOf(node, group);
  absl::Status answer = absl::UnavailableError("it is not up");
  bool is_done = false;
  std::optional<fiber::Scope> scope;
  if (replica != nullptr) {
    scope.emplace(ShardOf(node, group)->environment().scheduler);
    scope->Spawn("oracle.read", [&](Fiber& fiber) {
      answer = replica->CatchUp(fiber, fiber.now() + kReadLimit);
      is_done = true;
    });
  }
  RunUntil(world_, kReadLimit, [&] { return is_done; });
  return answer.ok();
}

std::optional<checkers::Violation> Cluster::CheckScrubbed() {
  if (shape_.scrub.bytes_per_second == 0 || world_.rates().damage_every_ns == 0) {
    return std::nullopt;
  }
  for (const size_t target : Core()) {
    // (The first groups are on a shard each.)
    for (uint32_t i = 0; i < std::min<size_t>(served_.size(), shape_.shards); ++i) {
      if (auto violation = CheckScrubbed(*nodes_[target], served_[i])) return violation;
    }
  }
  return std::nullopt;
}

std::optional<checkers::Violation> Cluster::CheckLogs() {
  if (keeps_whole_logs_) {
    for (const size_t target : Core())
      marks::Sometimes(!HasSmallLogs(*nodes_[target], false), {"exemption.log_never_compacted"});
    return std::nullopt;
  }
  // Who stays broken may be alive, and need a log that is old.
  const bool is_aged = shape_.log_kept_for_max < kLongUniverse &&
                       !Exempts(world_.faults().of(FaultClass::kCoreHealed) > 0,
                                {"exemption.log_kept_for_broken_node"});
  for (const size_t target : Core()) {
    SimNode& node = *nodes_[target];
    const VirtualTime limit =
        world_.now() + Seconds(60) + (is_aged ? shape_.log_kept_for_max : Duration(0));
    // Sweeps may go on writing, and their segments are not old.
    const std::set<std::string> old = LogSegmentsOf(node, shape_.shards);
    const auto has_old = [&] {
      return std::ranges::any_of(LogSegmentsOf(node, shape_.shards),
                                 [&](const std::string& path) { return old.contains(path); });
    };
    while (!HasSmallLogs(node, is_aged && has_old())) {
      if (world_.now() >= limit) {
        return checkers::Violation{"log on disk", "it keeps what nobody needs any more",
                                   absl::StrCat("node ", node.id().value())};
      }
      world_.RunFor(Milliseconds(100));
    }
  }
  return std::nullopt;
}

// By the disk's own bytes.
bool Cluster::HasSmallLogs(SimNode& node, bool is_aged) const {
  for (uint32_t shard = 0; shard < shape_.shards; ++shard) {
    const std::string directory = replica::ShardPath(ShardId(shard)) + "/log";
    const auto names = node.disk().List(directory);
    if (!names.ok()) continue;
    uint64_t segments = 0;
    uint64_t bytes = 0;
    for (const std::string& name : *names) {
      if (!replica::SequenceOf(name)) continue;
      ++segments;
      bytes += node.disk().Find(absl::StrCat(directory, "/", name))->image.size();
    }
    // The newest, the next one, and one that is about to go.
    if (segments <= 3) continue;
    // Nobody waits for a follower beyond four times the bound; and as much again may be room that a
    // process made and did not use.
    // (Nobody lacks anything by now.)
    const uint64_t most = 8 * shape_.log_kept_bytes_max + 4 * shape_.log_segment_bytes;
    if (is_aged || bytes > most) return false;
  }
  return true;
}

std::optional<checkers::Violation> Cluster::CheckScrubbed(SimNode& node, GroupId group) {
  // Whatever was damaged before has then been read.
  const VirtualTime limit = world_.now() + Seconds(200);
  std::optional<uint64_t> before;
  absl::Status found = absl::DeadlineExceededError("no pass of the scrubber ends");
  while (world_.now() < limit && world_.Step()) {
    replica::Shard* shard = ShardOf(node, group);
    if (shard == nullptr) {
      before.reset();
      continue;
    }
    const uint64_t passes = shard->scrubbed().passes;
    if (!before) before = passes;
    if (passes < *before + 2) continue;
    found = ExamineLogOf(node, group);
    break;
  }
  if (found.ok()) return std::nullopt;
  // What the scrubber found may have ended a node that no peer can repair.
  if (absl::IsDeadlineExceeded(found) && WorstShortage() != Shortage::kNone) {
    return checkers::Violation{"liveness", found.ToString(), "cluster"};
  }
  return checkers::Violation{"scrubber", found.ToString(),
                             absl::StrCat("node ", node.id().value(), Named(group))};
}

// As its medium gives it back.
absl::Status Cluster::ExamineLogOf(SimNode& node, GroupId group) {
  const runtime::Environment& environment = ShardOf(node, group)->environment();
  const std::string directory = replica::ShardPath(environment.shard) + "/log";
  const uint64_t incarnation = node.incarnation();
  absl::Status found;
  bool is_done = false;
  fiber::Scope scope(environment.scheduler);
  scope.Spawn("oracle.log", [&](Fiber& fiber) {
    // It may be written meanwhile. Each dropped segment that disappears spoils an attempt, too.
    for (int attempt = 0; attempt < (absl::IsNotFound(found) ? 10 : 3); ++attempt) {
      marks::Sometimes(attempt > 0, {"exemption.log_examined_again"});
      found = replica::ExamineLog(fiber, environment.disk, directory,
                                  {kCluster, node.id(), environment.shard})
                  .status();
      if (found.ok()) break;
    }
    is_done = true;
  });
  RunUntil(world_, Seconds(60), [&] { return is_done; });
  if (!is_done && !Exempts(!node.process().IsCurrent(incarnation), {"exemption.log_not_examined"}))
    return absl::InternalError("reading the log does not end");
  return found;
}

}  // namespace lockstep::sim
