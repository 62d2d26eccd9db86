#include "framework/diagnostics/member_report.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_method.h"
#include "framework/node/backup/history_calls.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/safety/rival_watch.h"
#include "framework/node/timeouts.h"

namespace lockstep::diagnostics {
namespace {

constexpr Duration kSlowSyncMemory = Seconds(60);

std::string ShownId(NodeId id) { return id == NodeId() ? "" : absl::StrCat(absl::Hex(id.value())); }

boost::json::array MembersAsJson(const replica::MemberList& list,
                                 const replica::ReplicaStatus& status,
                                 const replica::ShardCounts& counts, NodeId self) {
  boost::json::array members;
  for (const replica::Member& member : list.members) {
    boost::json::array urls;
    for (const std::string& url : member.client_urls) urls.emplace_back(AsUtf8(url));
    const auto peer = counts.peers.find(member.id);
    members.push_back(boost::json::object{
        {"id", ShownId(member.id)},
        {"name", AsUtf8(member.name)},
        {"client_urls", std::move(urls)},
        {"voter", std::ranges::count(status.configuration.voters, member.id) != 0},
        {"connected",
         member.id == self || (peer != counts.peers.end() && peer->second.is_connected)}});
  }
  return members;
}

boost::json::array DivergencesAsJson(const replica::ShardCounts& counts) {
  boost::json::array all;
  for (const auto& [group, divergence] : counts.diverged) {
    all.push_back(boost::json::object{{"group", group.value()},
                                      {"message", AsUtf8(divergence.message)},
                                      {"in_majority", divergence.is_in_majority}});
  }
  return all;
}

}  // namespace

std::string AsUtf8(const std::string& text) {
  return edge::IsValidUtf8(text) ? text : absl::CHexEscape(text);
}

absl::StatusOr<boost::json::object> ReportMember(Fiber& fiber, replica::GroupClient& group,
                                                 runtime::Environment& environment,
                                                 const replica::NodeOptions& options) {
  const WallTime now = environment.clock.Wall();
  const MonoTime deadline = fiber.now() + replica::kLocalTimeout;
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status, group.Status(fiber, deadline));
  ASSIGN_OR_RETURN(const replica::ShardCounts counts, group.Counts(fiber, deadline));
  ASSIGN_OR_RETURN(const auto list, group.Members(fiber, deadline));
  const machine::History history =
      replica::HistoryOf(fiber, group, deadline).value_or(machine::History());
  const auto space = environment.disk.FreeSpace(fiber);
  replica::GroupModules& modules = replica::GroupModules::OfNode(group);
  const std::vector<std::string> alarms = modules.Alarms(fiber);
  const replica::RivalWatch* const rivals = group.local().rivals;
  boost::json::object report{
      {"member", ShownId(environment.node)},
      {"name", AsUtf8(options.name)},
      {"leader", ShownId(status.leader)},
      {"second_cluster", rivals != nullptr ? AsUtf8(rivals->finding()) : ""},
      {"time_ms", (now - WallTime()) / Milliseconds(1)},
      {"time_lead_ms", counts.time_lead / Milliseconds(1)},
      {"timestamp_lead_ms", counts.stamp_lead / Milliseconds(1)},
      {"commit_index", status.commit.value()},
      {"applied_index", status.applied.value()},
      {"last_index", status.last_index.value()},
      {"history", history.has_begun() ? absl::StrCat(history.id) : ""},
      {"outbox_held", history.holds_outbox},
      {"lacks_outcomes", counts.lacks_outcomes},
      {"awaits_state", status.awaits_state},
      {"slow_fsync", counts.slow_sync_until > MonoTime() &&
                         fiber.now() - counts.slow_sync_until < kSlowSyncMemory},
      {"disk_full",
       status.no_space || (space.ok() && space->free_bytes < options.disk_reserve_bytes)},
      {"disk_free_bytes", space.ok() ? space->free_bytes : 0},
      {"disk_reserve_bytes", options.disk_reserve_bytes},
      {"alarms", boost::json::array(alarms.begin(), alarms.end())},
      {"members", MembersAsJson(*list, status, counts, environment.node)},
      {"divergences", DivergencesAsJson(counts)}};
  boost::json::object& findings = report["findings"].emplace_object();
  for (const auto& [name, finding] : modules.Findings(fiber))
    findings.emplace(AsUtf8(name), AsUtf8(finding));
  return report;
}

}  // namespace lockstep::diagnostics
