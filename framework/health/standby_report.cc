#include "framework/health/standby_report.h"

#include <algorithm>
#include <boost/json.hpp>
#include <exception>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace lockstep::health {

std::string StandbyReport::ToJson() const {
  return boost::json::serialize(
      boost::json::object{{"name", name},
                          {"standby", absl::StrCat(absl::Hex(standby))},
                          {"history", absl::StrCat(absl::Hex(history, absl::kZeroPad16))},
                          {"members", members},
                          {"phase", phase},
                          {"has_archive", has_archive},
                          {"current", is_current},
                          {"until_ms", (until - WallTime()) / Milliseconds(1)},
                          {"lag_ms", lag / Milliseconds(1)},
                          {"problem", problem}});
}

absl::StatusOr<StandbyReport> StandbyReport::Parse(const std::string& json) {
  const absl::Status malformed = absl::DataLossError("the answer is no standby's report");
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
    if (absl::SimpleHexAtoi(text("standby"), &report.standby) &&
        absl::SimpleHexAtoi(text("history"), &report.history))
      return report;
    return malformed;
  } catch (const std::exception&) {
    return malformed;
  }
}

}  // namespace lockstep::health
