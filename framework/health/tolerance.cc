#include "framework/health/tolerance.h"

#include <algorithm>
#include <climits>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"

namespace lockstep::health {
namespace {

// An operator stops nodes on the strength of this figure.
void CheckQuorumOutlivesLoss(const std::vector<std::string>& voters,
                             const std::set<std::string>& current, int lost_nodes) {
  int margin = 0;
  for (const std::string& id : voters) margin += current.contains(id) ? 1 : -1;
  CHECK(voters.empty() || margin > 2 * lost_nodes)
      << "the loss of the tolerated number of nodes would cost a quorum";
}

void CheckMeasuredTolerance(const Survey& survey, const std::vector<Report::Group>& groups,
                            const Tolerance& tolerance) {
  for (const Report::Group& group : groups) {
    CheckQuorumOutlivesLoss(group.voters, group.current, tolerance.nodes);
    CheckQuorumOutlivesLoss(group.outgoing, group.current, tolerance.nodes);
  }
  for (const std::string& zone : tolerance.vital_zones) {
    const auto is_inside = [&](const std::string& id) { return survey.ZoneOf(id) == zone; };
    const auto exceeds_tolerance = [&](const Report::Group& group) {
      return std::max(std::ranges::count_if(group.voters, is_inside),
                      std::ranges::count_if(group.outgoing, is_inside)) > tolerance.nodes;
    };
    CHECK(std::ranges::any_of(groups, exceeds_tolerance))
        << "a zone is called vital although the cluster can lose as many nodes as it has";
  }
}

}  // namespace

int SpareVoters(const Report::Group& group, const std::set<std::string>& members) {
  const auto spare = [&](const std::vector<std::string>& voters) {
    const auto count =
        std::ranges::count_if(voters, [&](const std::string& id) { return members.contains(id); });
    return static_cast<int>(count - (std::ssize(voters) / 2 + 1));
  };
  return group.outgoing.empty() ? spare(group.voters)
                                : std::min(spare(group.voters), spare(group.outgoing));
}

std::set<std::string> ZonesOf(const Survey& survey) {
  std::set<std::string> zones;
  for (const Report::Member& member : survey.members) zones.insert(survey.ZoneOf(member.id));
  zones.erase("");
  return zones;
}

std::optional<Tolerance> MeasureTolerance(const Survey& survey) {
  // A move may end at any moment, so the group must survive with its next voters too.
  std::vector<Report::Group> groups = survey.groups();
  for (const Report::Group& group : survey.groups()) {
    Report::Group next;
    next.voters = group.planned;
    for (const std::string& id : group.planned) {
      if (survey.Find(id) != nullptr) next.current.insert(id);
    }
    if (!next.voters.empty() && SpareVoters(next, next.current) >= 0) groups.push_back(next);
  }
  Tolerance tolerance{INT_MAX};
  for (const Report::Group& group : groups)
    tolerance.nodes = std::min(tolerance.nodes, SpareVoters(group, group.current));
  if (survey.groups().empty() || tolerance.nodes < 0) return std::nullopt;
  for (const std::string& zone : ZonesOf(survey)) {
    const auto survives = [&](const Report::Group& group) {
      std::set<std::string> left = group.current;
      std::erase_if(left, [&](const std::string& id) { return survey.ZoneOf(id) == zone; });
      return SpareVoters(group, left) >= 0;
    };
    (std::ranges::all_of(groups, survives) ? tolerance.zones : tolerance.vital_zones)
        .push_back(zone);
  }
  if (base::AreCostlyChecksOn()) CheckMeasuredTolerance(survey, groups, tolerance);
  return tolerance;
}

}  // namespace lockstep::health
