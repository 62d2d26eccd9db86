#include "cli/doctor/report.h"

#include <boost/json.hpp>
#include <exception>

#include "absl/time/time.h"

namespace lockstep::cli::doctor {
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

  const boost::json::value& object;
};

Report ReportOf(JsonFields fields) {
  Report report;
  report.id = fields.Text("member");
  report.name = fields.Text("name");
  report.leader = fields.Text("leader");
  report.data_dir = fields.Text("data_dir");
  if (fields.Has("second_cluster")) report.second_cluster = fields.Text("second_cluster");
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
  report.is_disk_full = fields.Flag("disk_full");
  report.has_slow_fsync = fields.Flag("slow_fsync");
  report.lacks_outcomes = fields.Has("lacks_outcomes") && fields.Flag("lacks_outcomes");
  report.awaits_state = fields.Flag("awaits_state");
  report.holds_outbox = fields.Has("outbox_held") && fields.Flag("outbox_held");
  if (fields.Has("findings")) {
    for (const auto& finding : fields.object.at("findings").as_object())
      report.findings.emplace(finding.key(), finding.value().as_string());
  }
  report.alarms = fields.Texts("alarms");
  for (const JsonFields one : fields.List("members")) {
    report.members.push_back({one.Text("id"), one.Text("name"), one.Texts("client_urls"),
                              one.Flag("voter"), one.Flag("connected")});
  }
  for (const JsonFields one : fields.List("divergences")) {
    report.divergences.push_back({one.Text("message"), one.Flag("in_majority")});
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
                                one.Has("others") ? one.Number("others") : 0});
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

std::string FormatUnixTime(int64_t seconds) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(seconds),
                          absl::UTCTimeZone());
}

}  // namespace lockstep::cli::doctor
