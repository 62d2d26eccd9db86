#include "framework/health/report.h"

#include <boost/json.hpp>
#include <exception>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "framework/edge/grpc/grpc_method.h"

namespace lockstep::health {
namespace {

// The methods throw if a field is missing or has another type.
struct JsonFields final {
  // Members of older releases lack some fields.
  bool Has(const char* name) const { return object.as_object().contains(name); }
  std::string Text(const char* name) const { return std::string(object.at(name).as_string()); }
  int64_t Number(const char* name) const { return object.at(name).as_int64(); }
  bool Flag(const char* name) const { return object.at(name).as_bool(); }
  std::vector<JsonFields> List(const char* name) const {
    std::vector<JsonFields> all;
    for (const boost::json::value& one : object.at(name).as_array()) all.push_back({one});
    return all;
  }
  std::vector<std::string> Texts(const char* name) const {
    std::vector<std::string> all;
    for (const JsonFields one : List(name)) all.emplace_back(one.object.as_string());
    return all;
  }
  std::map<std::string, std::string> TextsByName(const char* name) const {
    std::map<std::string, std::string> all;
    for (const auto& one : object.at(name).as_object())
      all.emplace(one.key(), one.value().as_string());
    return all;
  }

  const boost::json::value& object;
};

// A check's name becomes a label of a metric.
std::string ValidCheck(const std::string& name) {
  constexpr size_t kCheckBytesMax = 63;
  const bool is_valid =
      !name.empty() && name.size() <= kCheckBytesMax &&
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == std::string::npos;
  return is_valid ? name : "module";
}

Condition ConditionOf(JsonFields fields) {
  using enum Condition::Severity;
  Condition condition{kUnknown, ValidCheck(fields.Text("check")), fields.Text("problem")};
  for (const Condition::Severity one : {kCritical, kWarning}) {
    if (fields.Text("severity") == SeverityName(one)) condition.severity = one;
  }
  for (const JsonFields step : fields.List("repair"))
    condition.repair.push_back({step.Text("text"), step.Text("command"), step.Flag("stops")});
  condition.is_of_cluster = fields.Flag("of_cluster");
  return condition;
}

void ReadHealthModel(JsonFields fields, Report& report) {
  report.cluster = fields.Text("cluster");
  report.release = fields.Text("release");
  report.zone = fields.Text("zone");
  report.can_upgrade = fields.Flag("can_upgrade");
  report.settings = fields.TextsByName("settings");
  for (const JsonFields one : fields.List("conditions"))
    report.conditions.push_back(ConditionOf(one));
  if (!fields.Has("groups")) return;
  report.has_tried_census = true;
  report.census_error = fields.Text("census_error");
  report.zones = fields.TextsByName("zones");
  for (const JsonFields one : fields.List("groups")) {
    const std::vector<std::string> current = one.Texts("current");
    report.groups.push_back({one.Text("name"),
                             one.Flag("partition"),
                             one.Texts("voters"),
                             one.Texts("outgoing"),
                             one.Texts("planned"),
                             {current.begin(), current.end()},
                             one.Flag("committed"),
                             one.Text("missing_copies")});
    if (!one.Has("noun") || one.Text("noun").empty()) continue;
    report.groups.back().noun = ValidCheck(one.Text("noun"));
    report.groups.back().rebuild_command = one.Text("rebuild_command");
  }
}

Report ReportOf(JsonFields fields) {
  Report report;
  report.id = fields.Text("member");
  report.name = fields.Text("name");
  report.leader = fields.Text("leader");
  report.data_dir = fields.Text("data_dir");
  if (fields.Has("second_cluster")) report.second_cluster = fields.Text("second_cluster");
  if (fields.Has("cluster_choices")) report.cluster_choices = fields.Texts("cluster_choices");
  if (fields.Has("history")) report.history = fields.Text("history");
  report.time_ms = fields.Number("time_ms");
  if (fields.Has("time_lead_ms")) {
    report.time_lead_ms = fields.Number("time_lead_ms");
    report.timestamp_lead_ms = fields.Number("timestamp_lead_ms");
  }
  report.commit_index = fields.Number("commit_index");
  report.applied_index = fields.Number("applied_index");
  report.last_index = fields.Number("last_index");
  report.disk_free_bytes = fields.Number("disk_free_bytes");
  report.disk_reserve_bytes = fields.Number("disk_reserve_bytes");
  if (fields.Has("disk_error")) report.disk_error = fields.Text("disk_error");
  report.is_disk_full = fields.Flag("disk_full");
  report.has_slow_fsync = fields.Flag("slow_fsync");
  report.lacks_outcomes = fields.Has("lacks_outcomes") && fields.Flag("lacks_outcomes");
  report.awaits_state = fields.Flag("awaits_state");
  report.holds_outbox = fields.Has("outbox_held") && fields.Flag("outbox_held");
  if (fields.Has("release")) ReadHealthModel(fields, report);
  report.alarms = fields.Texts("alarms");
  for (const JsonFields one : fields.List("members")) {
    report.members.push_back({one.Text("id"), one.Text("name"), one.Texts("client_urls"),
                              one.Flag("voter"), one.Flag("connected")});
  }
  for (const JsonFields one : fields.List("divergences")) {
    report.divergences.push_back(
        {one.Text("message"), one.Flag("in_majority"), one.Flag("conflict")});
  }
  for (const JsonFields one : fields.List("certificates")) {
    report.certificates.push_back({one.Text("use"), one.Text("file"), one.Text("key_file"),
                                   one.Flag("self_signed"), one.Number("expires"),
                                   one.Text("error")});
  }
  for (const JsonFields one : fields.List("backups")) {
    report.schedules.push_back({one.Text("name"), one.Text("source"), one.Number("every_seconds"),
                                one.Number("keep"), one.Number("kept"), one.Text("url"),
                                one.Number("last_success"), one.Flag("encrypted"),
                                one.Flag("running"), one.Flag("stale"), one.Text("error"),
                                one.Has("unexamined") && one.Flag("unexamined"),
                                one.Has("others") ? one.Number("others") : 0,
                                one.Has("last_backup") ? one.Text("last_backup") : ""});
  }
  report.schedules_json = boost::json::serialize(fields.object.at("backups"));
  return report;
}

}  // namespace

absl::StatusOr<Report> ParseReport(const std::string& json) {
  try {
    return ReportOf({boost::json::parse(json)});
  } catch (const std::exception&) {
    return absl::DataLossError("its report is malformed");
  }
}

void AddCondition(const Condition& condition, boost::json::object& report) {
  boost::json::array repair;
  for (const RepairStep& step : condition.repair) {
    repair.push_back(boost::json::object{{"text", AsUtf8(step.text)},
                                         {"command", AsUtf8(step.command)},
                                         {"stops", step.stops_member}});
  }
  report["conditions"].as_array().push_back(
      boost::json::object{{"severity", SeverityName(condition.severity)},
                          {"check", ValidCheck(condition.check)},
                          {"problem", AsUtf8(condition.problem)},
                          {"repair", std::move(repair)},
                          {"of_cluster", condition.is_of_cluster}});
}

const char* SeverityName(Condition::Severity severity) {
  if (severity == Condition::Severity::kCritical) return "critical";
  return severity == Condition::Severity::kWarning ? "warning" : "unknown";
}

std::string AsUtf8(const std::string& text) {
  return edge::IsValidUtf8(text) ? text : absl::CHexEscape(text);
}

std::string ShownBytes(int64_t bytes) {
  constexpr int64_t kStep = 1024;
  if (bytes < kStep) return absl::StrCat(bytes, " B");
  const char* unit = "KMGTPE";
  for (; bytes >= kStep * kStep; ++unit) bytes /= kStep;
  return absl::StrFormat("%d.%d %ciB", bytes / kStep, bytes % kStep * 10 / kStep, *unit);
}

std::string FormatUnixTime(int64_t seconds) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(seconds),
                          absl::UTCTimeZone());
}

}  // namespace lockstep::health
