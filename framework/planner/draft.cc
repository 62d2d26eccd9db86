#include "framework/planner/draft.h"

#include <map>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"

namespace lockstep::planner {
namespace {

constexpr size_t kProblemsMax = 20;
constexpr int64_t kMebibyte = int64_t{1} << 20;
// Far above real figures, and low enough that sums do not overflow.
constexpr uint64_t kFigureMax = uint64_t{1} << 42;
constexpr uint64_t kFreeBytesMax = uint64_t{1} << 60;

int64_t Figure(uint64_t value) { return static_cast<int64_t>(std::min(value, kFigureMax)); }

void AddHosts(const Cluster& cluster, Draft& draft) {
  std::map<std::string_view, size_t> zones;
  const Duration dead_after = draft.policy.dead_after;
  for (const Node& node : cluster.nodes) {
    const size_t next = draft.zones.size();
    const size_t zone = node.zone.empty() ? next : zones.try_emplace(node.zone, next).first->second;
    if (zone == next) draft.zones.emplace_back();
    Host host{
        .id = node.id,
        .name = node.name.empty() ? absl::StrCat("node ", absl::Hex(node.id.value())) : node.name,
        .zone = zone,
        .is_live = node.silent_for <= Duration(0),
        .is_dead = dead_after > Duration(0) && node.silent_for >= dead_after,
        .is_draining = node.is_draining,
        .free_bytes = static_cast<int64_t>(std::min(node.free_bytes, kFreeBytesMax))};
    if (host.Stays()) ++draft.staying;
    if (host.IsTarget()) draft.zones[zone].push_back(draft.hosts.size());
    draft.hosts.push_back(std::move(host));
  }
}

void AddParts(const Cluster& cluster, Draft& draft) {
  std::map<NodeId, size_t> index;
  HostSet all;
  for (const Host& host : draft.hosts) {
    index.emplace(host.id, all.size());
    all.push_back(all.size());
  }
  draft.parts.reserve(cluster.partitions.size());
  for (const Partition& partition : cluster.partitions) {
    Part part{.given = &partition};
    for (const NodeId id : partition.replicas) {
      const auto [found, is_new] = index.try_emplace(id, draft.hosts.size());
      if (is_new) {
        draft.hosts.push_back({.id = id,
                               .name = absl::StrCat("node ", absl::Hex(id.value())),
                               .zone = draft.zones.size(),
                               .is_removed = true});
        draft.zones.emplace_back();
      }
      part.hosts.push_back(found->second);
    }
    if (part.hosts.empty() && draft.policy.replication_factor == 0) part.hosts = all;
    draft.parts.push_back(std::move(part));
  }
}

void WeighParts(Draft& draft) {
  Weight sum;
  int64_t measured = 0;
  for (const Part& part : draft.parts) {
    if (!part.given->is_measured) continue;
    sum.size += Figure(part.given->bytes);
    sum.load += Figure(part.given->load);
    ++measured;
  }
  measured = std::max<int64_t>(measured, 1);
  const int64_t size_min =
      draft.policy.split_bytes == 0 ? kMebibyte : Figure(draft.policy.split_bytes) / 16 + 1;
  for (Part& part : draft.parts) {
    const Partition& given = *part.given;
    part.bytes = given.is_measured ? Figure(given.bytes) : sum.size / measured;
    part.weight = {std::max(part.bytes, size_min),
                   given.is_measured ? Figure(given.load) : sum.load / measured};
  }
}

void CountPart(size_t index, Draft& draft) {
  Part& part = draft.parts[index];
  const Partition& given = *part.given;
  size_t live_copies = 0;
  part.is_healthy = true;
  for (const size_t at : part.hosts) {
    Host& host = draft.hosts[at];
    host.parts.push_back(index);
    if (!host.IsTarget()) part.is_healthy = false;
    if (host.id == given.leader) host.led += part.LeaderWeight();
    if (std::ranges::find(given.joining, host.id) != given.joining.end()) {
      host.Receive(part.bytes);
    } else if (host.is_live) {
      ++live_copies;
    }
  }
  // The voters that a move drops are not listed, so a report of the leader stands in for them.
  part.has_quorum = 2 * live_copies > part.hosts.size() || (given.is_moving && given.is_measured);
  if (part.has_quorum && !given.is_measured) {
    for (const size_t at : part.hosts) ++draft.hosts[at].unmeasured;
  }
  draft.Charge(part.hosts, part.weight, 1);
}

// Holds whichever rule has chosen the move.
void CheckMoveIsSafe(const Draft& draft, const Part& part, const HostSet& to) {
  const auto has_copy = [&](size_t at) {
    const Host& host = draft.hosts[at];
    return !host.is_removed && std::ranges::count(part.given->joining, host.id) == 0;
  };
  const auto copies = static_cast<size_t>(std::ranges::count_if(part.hosts, has_copy));
  CHECK_GE(to.size(), std::min(copies, draft.policy.replication_factor))
      << "a move drops a replica without a replacement";
  CHECK_GT(draft.CountLive(to), to.size() / 2) << "a move leaves no live quorum";
  for (const size_t at : to) {
    const Host& host = draft.hosts[at];
    CHECK(Contains(part.hosts, at) ||
          (host.IsTarget() && !host.IsBusy() && host.HasRoom(part.bytes)))
        << "a copy goes to a node that cannot take it";
  }
}

}  // namespace

HostSet Without(HostSet set, size_t host) {
  set.erase(std::remove(set.begin(), set.end(), host), set.end());
  return set;
}

std::string SizeText(int64_t bytes) {
  if (bytes >= 10 * kMebibyte) return absl::StrCat(bytes / kMebibyte, " MiB");
  return bytes >= 10'240 ? absl::StrCat(bytes / 1024, " KiB") : absl::StrCat(bytes, " B");
}

Draft::Draft(const Cluster& cluster, const Policy& given_policy) : policy(given_policy) {
  AddHosts(cluster, *this);
  AddParts(cluster, *this);
  WeighParts(*this);
  for (size_t index = 0; index < parts.size(); ++index) CountPart(index, *this);
  Weight sum;
  for (const Host& host : hosts) {
    sum.size += host.weight.size;
    sum.load += host.weight.load;
  }
  const auto count = static_cast<int64_t>(std::max<size_t>(staying, 1));
  // A trickle of requests is not worth a copy, however uneven it is.
  const int64_t load_min = policy.split_load == 0 ? 100 : Figure(policy.split_load) / 2 + 1;
  scale = {sum.size / count + 1, std::max(sum.load / count, load_min)};
}

size_t Draft::CountLive(const HostSet& set) const {
  return static_cast<size_t>(
      std::ranges::count_if(set, [&](size_t at) { return hosts[at].is_live; }));
}

size_t Draft::CountInZoneOf(size_t host, const HostSet& set) const {
  return static_cast<size_t>(
      std::ranges::count_if(set, [&](size_t at) { return hosts[at].zone == hosts[host].zone; }));
}

int64_t Draft::Fullness(size_t host) const {
  return Share(hosts[host].weight.size, scale.size) + Share(hosts[host].weight.load, scale.load);
}

std::vector<NodeId> Draft::Ids(const HostSet& set) const {
  std::vector<NodeId> ids;
  ids.reserve(set.size());
  for (const size_t at : set) ids.push_back(hosts[at].id);
  std::ranges::sort(ids);
  return ids;
}

std::string Draft::Names(const HostSet& set) const {
  std::string names;
  for (const size_t at : set) absl::StrAppend(&names, names.empty() ? "" : ", ", hosts[at].name);
  return names;
}

Host* Draft::LeaderOf(const Part& part) {
  for (const size_t at : part.hosts) {
    if (hosts[at].id == part.given->leader) return &hosts[at];
  }
  return nullptr;
}

Host* Draft::BestLeader(const HostSet& set) {
  if (policy.has_oracle && IsFullyReplicated()) return nullptr;
  Host* best = nullptr;
  for (const size_t at : set) {
    Host& host = hosts[at];
    if (!host.IsTarget()) continue;
    if (best == nullptr ||
        std::pair(host.IsFull(), host.led) < std::pair(best->IsFull(), best->led))
      best = &host;
  }
  return best;
}

void Draft::Charge(const HostSet& set, Weight weight, int64_t sign) {
  for (const size_t at : set) {
    hosts[at].weight.size += sign * weight.size;
    hosts[at].weight.load += sign * weight.load;
  }
}

NodeId Draft::AssignLeader(const HostSet& set, int64_t weight) {
  Host* leader = BestLeader(set);
  if (leader == nullptr) return {};
  leader->led += weight;
  return leader->id;
}

void Draft::Move(Part& part, const HostSet& to, std::string reason) {
  if (base::AreCostlyChecksOn()) CheckMoveIsSafe(*this, part, to);
  if (Host* leader = LeaderOf(part)) leader->led -= part.LeaderWeight();
  for (const size_t at : to) {
    if (Contains(part.hosts, at)) continue;
    hosts[at].Receive(part.bytes);
    hosts[at].parts.push_back(static_cast<size_t>(&part - parts.data()));
  }
  Charge(part.hosts, part.weight, -1);
  Charge(to, part.weight, 1);
  part.hosts = to;
  part.is_taken = true;
  plan.steps.push_back({.kind = Step::Kind::kMove,
                        .group = part.given->group,
                        .replicas = Ids(to),
                        .leader = AssignLeader(to, part.LeaderWeight()),
                        .reason = std::move(reason)});
}

void Draft::Report(std::string problem) {
  if (std::ranges::find(plan.problems, problem) != plan.problems.end()) return;
  if (plan.problems.size() < kProblemsMax) {
    plan.problems.push_back(std::move(problem));
  } else {
    ++unreported;
  }
}

Plan Draft::Finish() && {
  if (unreported > 0) plan.problems.push_back(absl::StrCat("and ", unreported, " more"));
  return std::move(plan);
}

}  // namespace lockstep::planner
