#include "framework/health/standby_report.h"

#include <algorithm>
#include <boost/json.hpp>
#include <exception>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace lockstep::health {

std::string StandbyReport::ToJson() const {
  boost::json::object object{{"name", name},
                             {"standby", absl::StrCat(absl::Hex(standby))},
                             {"history", absl::StrCat(absl::Hex(history, absl::kZeroPad16))},
                             {"members", members},
                             {"phase", phase},
                             {"has_archive", has_archive},
                             {"current", is_current},
                             {"until_ms", (until - WallTime()) / Milliseconds(1)},
                             {"lag_ms", lag / Milliseconds(1)},
                             {"problem", problem}};
  if (hash_revision) object["hash_revision"] = *hash_revision;
  return boost::json::serialize(object);
}

absl::StatusOr<StandbyReport> StandbyReport::Parse(const std::string& json) {
  absl::Status malformed = absl::DataLossError("the answer is no standby's report");
  try {
    const boost::json::value value = boost::json::parse(json);
    const auto text = [&](const char* field) { return std::string(value.at(field).as_string()); };
    const auto span = [&](const char* field) {
      return Milliseconds(
          std::clamp<int64_t>(value.at(field).as_int64(), 0, INT64_MAX / 1'000'000));
    };
    StandbyReport report{.name = text("name"),
                         .members = value.at("members").to_number<uint64_t>(),
                         .phase = text("phase"),
                         .has_archive = value.at("has_archive").as_bool(),
                         .is_current = value.at("current").as_bool(),
                         .until = WallTime() + span("until_ms"),
                         .lag = span("lag_ms"),
                         .problem = text("problem")};
    if (const boost::json::value* const hashed = value.as_object().if_contains("hash_revision"))
      report.hash_revision = hashed->as_int64();
    if (absl::SimpleHexAtoi(text("standby"), &report.standby) &&
        absl::SimpleHexAtoi(text("history"), &report.history))
      return report;
    return malformed;
  } catch (const std::exception&) {
    return malformed;
  }
}

void WriteStandbyMetrics(const StandbyReport& report, edge::MetricText& text) {
  text.Gauge("lockstep_standby_current",
             "1 if this standby has all that a running primary has archived, or that etcd has.",
             int{report.is_current});
  text.Gauge("lockstep_standby_lag_milliseconds",
             "Time since this standby last had all that the log archive or etcd has.",
             report.lag / Milliseconds(1));
  text.Gauge("lockstep_standby_until_timestamp_seconds",
             "This standby has every write that was acknowledged by this time.",
             (report.until - WallTime()) / Seconds(1));
  if (!report.hash_revision) return;
  text.Gauge("lockstep_standby_hash_revision",
             "The revision at which this standby's hash last equalled etcd's.",
             *report.hash_revision);
}

}  // namespace lockstep::health
