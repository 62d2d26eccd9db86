#include "framework/node/monitoring/malformed_states.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/replica/divergence_alarm.h"

namespace lockstep::replica {
namespace {

Condition DescribeMalformedRows(GroupId group, const MalformedRows& rows, const MemberList& list) {
  if (rows.sender == NodeId()) {
    return {Condition::Severity::kCritical,
            "state_malformed",
            absl::StrCat("it does not serve group ", group.value(),
                         " until another member sends its state: ", rows.cause),
            {{"Start the members that are down. One that can apply the entry repairs this one."},
             {"If all members report this, start them with a corrected program, or all with "
              "--skip-entry and that entry, or restore a backup."}}};
  }
  const Member* const member = list.Find(rows.sender);
  const std::string sender = member != nullptr && !member->name.empty()
                                 ? member->name
                                 : absl::StrCat("member ", absl::Hex(rows.sender.value()));
  return {Condition::Severity::kCritical,
          "snapshot_rejected",
          absl::StrCat("it does not serve group ", group.value(),
                       ", and rejects the snapshots from ", sender, ": ", rows.cause),
          {{absl::StrCat("If this lasts, make sure that all other members run and that one of them "
                         "serves this group. Then stop ",
                         sender, ", so that another leader sends its state.")},
           {absl::StrCat("Only when this member has caught up, move the directory `state` out of "
                         "each shard-* directory of ",
                         sender, ". Check that host's memory, and start it again.")}}};
}

}  // namespace

absl::StatusOr<std::vector<Condition>> FindMalformedStates(Fiber& fiber, GroupClient& first,
                                                           const NodeOptions& options,
                                                           MonoTime deadline) {
  std::vector<Condition> found;
  // A node may have thousands of groups, so they are asked only after such an event.
  ASSIGN_OR_RETURN(const auto shards, first.Storage(fiber, deadline));
  const auto has_damage = [](const StorageCounts& counts) {
    return counts.snapshots_damaged + counts.state_damaged > 0;
  };
  if (std::ranges::none_of(shards, has_damage)) return found;
  ASSIGN_OR_RETURN(const auto fixed, GroupsOf(options));
  ASSIGN_OR_RETURN(const auto hosted, first.Hosted(fiber, deadline));
  ASSIGN_OR_RETURN(const auto list, first.Members(fiber, deadline));
  std::set<GroupId> groups;
  for (const GroupOptions& one : fixed) groups.insert(one.group);
  for (const HostedGroup& one : hosted) groups.insert(one.group);
  const auto ask = [](Fiber& /*serving*/, Replica& replica) {
    return replica.is_dormant() ? std::nullopt : DivergenceAlarm::Of(replica).malformed_rows();
  };
  for (const GroupId group : groups) {
    // Other checks report a group that does not answer.
    const std::optional<MalformedRows> rows =
        first.Of(group).Ask(fiber, deadline, ask).value_or(std::nullopt);
    if (rows && rows->is_malformed) found.push_back(DescribeMalformedRows(group, *rows, *list));
  }
  return found;
}

}  // namespace lockstep::replica
