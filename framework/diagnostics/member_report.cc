#include "framework/diagnostics/member_report.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/backup/history_calls.h"
#include "framework/node/holds/held_groups.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/monitoring/malformed_states.h"
#include "framework/node/safety/rival_watch.h"
#include "framework/node/storage/storage_watch.h"
#include "framework/node/timeouts.h"
#include "framework/telemetry/request_monitor.h"

namespace lockstep::diagnostics {
namespace {

using health::AsUtf8;

constexpr Duration kSlowSyncMemory = Seconds(60);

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
    // That is another member's conflict, and doctor must not advise replacing this one.
    if (divergence.is_conflict && divergence.is_in_majority) continue;
    all.push_back(boost::json::object{{"group", group.value()},
                                      {"message", AsUtf8(divergence.message)},
                                      {"in_majority", divergence.is_in_majority},
                                      {"conflict", divergence.is_conflict}});
  }
  return all;
}

bool CanUpgrade(const replica::ReplicaStatus& status, const replica::NodeOptions& options) {
  return status.agreed_version < options.protocol_version_max ||
         (status.agreed_version >= wire::kStateReportsVersion &&
          status.machine_version < status.highest_machine_version);
}

std::string SpaceErrorOf(Fiber& fiber, replica::GroupClient& group, MonoTime deadline) {
  replica::StorageCounts all;
  if (const auto shards = group.Storage(fiber, deadline); shards.ok()) {
    for (const replica::StorageCounts& shard : *shards) all.Add(shard);
  }
  return AsUtf8(all.space_error);
}

// The name with the most failures, without its NameKind.
std::string MostFailing(const telemetry::LoadLog::Window& window,
                        telemetry::HeavyHitters telemetry::Tally::*table) {
  std::map<std::string, uint64_t> failures = {{"?unknown", 0}};
  for (const telemetry::Tally* tally : window.tallies) {
    for (const auto& one : (tally->*table).entries()) failures[one.name] += one.load.failures;
  }
  const auto most =
      std::ranges::max_element(failures, {}, [](const auto& one) { return one.second; });
  return AsUtf8(most->first.substr(1));
}

// This finds the troubles for which there is no check.
std::optional<Condition> FindRefusals(telemetry::RequestMonitor* monitor, MonoTime now) {
  if (monitor == nullptr) return std::nullopt;
  for (const auto& [group, log] : monitor->load_logs()) {
    if (!log.KeepsRefusing()) continue;
    const telemetry::LoadLog::Window window = log.Last(Seconds(20), now);
    std::string problem = "it has refused a quarter or more of its clients' requests for 20 s";
    // The tables count all failures, so they tell only if most of those are refusals.
    uint64_t refused = 0;
    for (const telemetry::Tally* tally : window.tallies) refused += tally->traffic.refused;
    if (3 * window.Total().failures < 4 * refused) {
      absl::StrAppend(&problem, ", above all ", MostFailing(window, &telemetry::Tally::methods),
                      " and the client ", MostFailing(window, &telemetry::Tally::clients));
    }
    return Condition{
        Condition::Severity::kWarning,
        "requests_refused",
        std::move(problem),
        {{"Their errors name the limit or the cause, such as a user's limit of rate or space.",
          "lockstep top"}}};
  }
  return std::nullopt;
}

Condition DescribeFlapping(const replica::ShardCounts& counts,
                           const replica::NodeOptions& options) {
  const GroupId first = *counts.flapping.begin();
  const size_t others = counts.flapping.size() - 1;
  return {Condition::Severity::kWarning,
          "leader_flapping",
          absl::StrCat(
              "leaders keep changing, and each change pauses writes: ",
              first == options.group ? "the main group" : absl::StrCat("group ", first.value()),
              others > 0 ? absl::StrCat(" and ", others, " more") : ""),
          {{"Look for members that restart, lose packets or have a slow disk. On a slow network, "
            "raise --election-timeout. This ends a minute after the last change."}},
          /*is_of_cluster=*/true};
}

// One of each kind.
std::vector<Condition> DescribeDeployTroubles(const replica::ShardCounts& counts) {
  std::map<std::pair<std::string, Condition::Severity>, std::vector<const Condition*>> kinds;
  for (const auto& [group, trouble] : counts.deploy_troubles)
    kinds[{trouble.check, trouble.severity}].push_back(&trouble);
  std::vector<Condition> conditions;
  for (const auto& [kind, troubles] : kinds) {
    conditions.push_back(*troubles.front());
    if (troubles.size() > 1)
      absl::StrAppend(&conditions.back().problem, "; so do ", troubles.size() - 1, " more groups");
  }
  return conditions;
}

}  // namespace

const char* Release() { return LOCKSTEP_VERSION; }

std::string ShownId(NodeId id) { return id == NodeId() ? "" : absl::StrCat(absl::Hex(id.value())); }

absl::StatusOr<boost::json::object> ReportMember(Fiber& fiber, replica::GroupClient& group,
                                                 runtime::Environment& environment,
                                                 const replica::NodeOptions& options) {
  const WallTime now = environment.clock.Wall();
  const MonoTime deadline = fiber.now() + replica::kLocalTimeout;
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status, group.Status(fiber, deadline));
  ASSIGN_OR_RETURN(const replica::ShardCounts counts, group.Counts(fiber, deadline));
  ASSIGN_OR_RETURN(const auto list, group.Members(fiber, deadline));
  ASSIGN_OR_RETURN(const auto malformed,
                   replica::FindMalformedStates(fiber, group, options, deadline));
  const machine::History history =
      replica::HistoryOf(fiber, group, deadline).value_or(machine::History());
  const auto space = environment.disk.FreeSpace(fiber);
  replica::GroupModules& modules = replica::GroupModules::OfNode(group);
  boost::json::array alarms;
  for (const std::string& alarm : modules.Alarms(fiber)) alarms.emplace_back(AsUtf8(alarm));
  const replica::RivalWatch* const rivals = group.local().rivals;
  const replica::Rivalry rivalry = rivals != nullptr ? rivals->finding() : replica::Rivalry();
  boost::json::array choices;
  for (const std::string& choice : rivalry.choices) choices.emplace_back(AsUtf8(choice));
  boost::json::object report{
      {"cluster", absl::StrCat(absl::Hex(options.cluster.value()))},
      {"release", Release()},
      {"zone", AsUtf8(options.zone)},
      {"can_upgrade", CanUpgrade(status, options)},
      {"conditions", boost::json::array()},
      {"member", ShownId(environment.node)},
      {"name", AsUtf8(options.name)},
      {"leader", ShownId(status.leader)},
      {"second_cluster", AsUtf8(rivalry.problem)},
      {"cluster_choices", std::move(choices)},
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
      {"alarms", std::move(alarms)},
      {"members", MembersAsJson(*list, status, counts, environment.node)},
      {"divergences", DivergencesAsJson(counts)}};
  if (status.no_space) report["disk_error"] = SpaceErrorOf(fiber, group, deadline);
  for (const Condition& one : modules.Conditions(fiber)) health::AddCondition(one, report);
  for (const replica::HeldEntry& held : replica::HeldEntriesOf(group))
    health::AddCondition(replica::DescribeHold(held), report);
  for (const Condition& one : malformed) health::AddCondition(one, report);
  for (const Condition& trouble : DescribeDeployTroubles(counts))
    health::AddCondition(trouble, report);
  if (!counts.flapping.empty()) health::AddCondition(DescribeFlapping(counts, options), report);
  if (counts.lacks_vote) {
    health::AddCondition(
        {Condition::Severity::kWarning,
         "vote_lost",
         "it has lost log entries, and cannot vote until a leader has resent them",
         {{"Start the other members. Do not force this one while an intact one is left."}}},
        report);
  }
  if (const auto refusals = FindRefusals(group.local().monitor, fiber.now()))
    health::AddCondition(*refusals, report);
  return report;
}

}  // namespace lockstep::diagnostics
