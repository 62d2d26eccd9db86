#include "workloads/components/node/made_up_cluster.h"

#include <array>
#include <boost/json.hpp>
#include <string>

namespace lockstep::components {
namespace {

using JsonObject = boost::json::object;

template <typename Range>
boost::json::array JsonTexts(const Range& all) {
  return boost::json::array(all.begin(), all.end());
}

void AddReportLists(const health::Report& report, int64_t seconds, JsonObject& json) {
  for (const char* list : {"conditions", "divergences", "certificates", "backups", "members"})
    json[list].emplace_array();
  json["settings"].emplace_object();
  for (const auto& [name, value] : report.settings) json["settings"].as_object()[name] = value;
  for (const Condition& one : report.conditions) health::AddCondition(one, json);
  for (const auto& one : report.divergences)
    json["divergences"].as_array().push_back(JsonObject{{"message", one.message},
                                                        {"in_majority", one.is_in_majority},
                                                        {"conflict", one.is_conflict}});
  for (const auto& one : report.certificates) {
    json["certificates"].as_array().push_back(JsonObject{{"use", one.use},
                                                         {"file", one.file},
                                                         {"key_file", one.key_file},
                                                         {"self_signed", one.is_self_signed},
                                                         {"expires", seconds + one.expires},
                                                         {"error", one.error}});
  }
  for (const auto& one : report.schedules) {
    json["backups"].as_array().push_back(JsonObject{{"name", one.name},
                                                    {"source", one.source},
                                                    {"every_seconds", 1},
                                                    {"keep", 1},
                                                    {"kept", 1},
                                                    {"url", one.url},
                                                    {"last_success", one.last_success},
                                                    {"encrypted", one.is_encrypted},
                                                    {"running", false},
                                                    {"stale", one.is_stale},
                                                    {"error", one.error},
                                                    {"unexamined", one.is_unexamined},
                                                    {"others", 0},
                                                    {"last_backup", one.last_backup}});
  }
}

JsonObject ReportAsJson(const health::Report& report, int64_t time_ms) {
  JsonObject json{{"member", report.id},
                  {"name", report.name},
                  {"leader", report.leader},
                  {"data_dir", report.data_dir},
                  {"cluster", report.cluster},
                  {"zone", ""},
                  {"time_ms", time_ms},
                  {"commit_index", report.commit_index},
                  {"applied_index", report.applied_index},
                  {"last_index", report.last_index},
                  {"disk_free_bytes", std::max<int64_t>(report.disk_free_bytes, 1023)},
                  {"disk_error", report.disk_error},
                  {"disk_reserve_bytes", 3 << 19},
                  {"disk_full", report.is_disk_full},
                  {"slow_fsync", report.has_slow_fsync},
                  {"awaits_state", report.awaits_state},
                  {"can_upgrade", report.can_upgrade},
                  {"alarms", JsonTexts(report.alarms)}};
  AddReportLists(report, time_ms / 1000, json);
  // Release 0.4.0 has no further fields.
  if (report.release.empty()) {
    for (boost::json::value& schedule : json["backups"].as_array()) {
      for (const char* field : {"unexamined", "others", "last_backup"})
        schedule.as_object().erase(field);
    }
    return json;
  }
  json.insert({{"release", report.release},
               {"history", report.history},
               {"second_cluster", report.second_cluster},
               {"cluster_choices", JsonTexts(report.cluster_choices)},
               {"time_lead_ms", report.time_lead_ms},
               {"timestamp_lead_ms", report.timestamp_lead_ms},
               {"lacks_outcomes", report.lacks_outcomes},
               {"outbox_held", report.holds_outbox}});
  return json;
}

void AddCensus(const MadeUpCluster& cluster, JsonObject& json) {
  json["census_error"] = cluster.groups.empty() ? "no list" : "";
  if (cluster.forwards_census) json["member"] = "a9";
  json["zones"].emplace_object();
  for (const auto& member : cluster.members)
    json["zones"].as_object()[member.report.id] = member.report.zone;
  boost::json::array& groups = json["groups"].emplace_array();
  for (const health::Report::Group& one : cluster.groups) {
    groups.push_back(JsonObject{{"name", one.name},
                                {"partition", one.is_partition},
                                {"voters", JsonTexts(one.voters)},
                                {"outgoing", JsonTexts(one.outgoing)},
                                {"planned", JsonTexts(one.planned)},
                                {"current", JsonTexts(one.current)},
                                {"committed", one.has_committed},
                                {"missing_copies", one.missing_copies},
                                {"noun", one.noun},
                                {"rebuild_command", one.rebuild_command}});
    if (one.noun.empty() && one.is_partition) groups.back().as_object().erase("noun");
  }
}

}  // namespace

MadeUpCluster::MadeUpCluster(size_t size) : members(size), groups(1) {
  groups[0].name = "main";
  groups[0].has_committed = true;
  for (size_t i = 0; i < size; ++i) {
    health::Report& report = members[i].report;
    report.id = Text("a", i);
    report.name = Text("n", i);
    report.leader = "a0";
    report.cluster = report.history = report.release = "1";
    report.data_dir = Text("/ann's/", i);
    report.commit_index = report.applied_index = 9000;
    groups[0].voters.push_back(report.id);
    groups[0].current.insert(report.id);
  }
}

edge::GrpcResult MadeUpCluster::Diagnose(Fiber&, const std::string& endpoint,
                                         const std::string& request, Duration) {
  const auto index = static_cast<size_t>(endpoint.at(endpoint.find('n') + 1) - '0');
  if (index >= members.size() || members[index].is_down || (refuses_census && !request.empty()))
    return {edge::GrpcCode::kUnavailable, "refused", edge::GrpcOutcome::kNeverSent, ""};
  const Member& member = members[index];
  if (member.refusal) return *member.refusal;
  JsonObject json =
      ReportAsJson(member.report, time_ms + member.round_trip_ms / 2 + member.report.time_ms);
  time_ms += member.round_trip_ms;
  for (size_t i = 0; i < members.size(); ++i) {
    const Member& peer = members[i];
    if (member.unknown.contains(i)) continue;
    const std::vector<std::string> urls(peer.has_url ? 1 : 0, "http://" + peer.report.name + ":1");
    json["members"].as_array().push_back(
        JsonObject{{"id", peer.report.id},
                   {"name", peer.report.name},
                   {"client_urls", JsonTexts(urls)},
                   {"voter", peer.is_voter},
                   {"connected", !peer.is_down && !member.cut.contains(i)}});
  }
  if (request == "cluster") AddCensus(*this, json);
  return {edge::GrpcCode::kOk, "", edge::GrpcOutcome::kAnswered, boost::json::serialize(json)};
}

}  // namespace lockstep::components
