#include "framework/backups/schedule.h"

#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {
namespace {

constexpr size_t kNameBytesMax = 40;
constexpr size_t kSettingsBytesMax = 200;
constexpr uint32_t kKeepMax = 10'000;
constexpr int kPeriodHoursMax = 366 * 24;

absl::Status ParsePeriod(const std::string& key, const std::string& text, Duration& period) {
  absl::Duration parsed;
  if (!absl::ParseDuration(text, &parsed) || parsed < absl::ZeroDuration() ||
      parsed > absl::Hours(kPeriodHoursMax) || parsed % absl::Seconds(1) != absl::ZeroDuration()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "'", key, "' must be a duration such as 90s, 15m or 24h, in whole seconds and up to ",
        kPeriodHoursMax, "h"));
  }
  period = Seconds(absl::ToInt64Seconds(parsed));
  return absl::OkStatus();
}

absl::Status ParseSetting(const std::string& key, const std::string& value, Schedule& schedule) {
  if (key == "every") return ParsePeriod(key, value, schedule.every);
  if (key == "offset") return ParsePeriod(key, value, schedule.offset);
  if (key == "target") {
    schedule.target = value;
    if (CheckName(value).ok()) return absl::OkStatus();
    return absl::InvalidArgumentError("'target' must be the name of a --backup-target, not a path");
  }
  if (key == "archive") {
    schedule.archives_log = value == "on";
    if (value == "on" || value == "off") return absl::OkStatus();
    return absl::InvalidArgumentError("'archive' must be on or off");
  }
  if (key != "keep") {
    return absl::InvalidArgumentError(
        "a schedule has only these settings: every=24h:offset=3h:keep=7:target=NAME:archive=on");
  }
  if (absl::SimpleAtoi(value, &schedule.keep) && schedule.keep >= 1 && schedule.keep <= kKeepMax)
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("'keep' must be from 1 to ", kKeepMax));
}

}  // namespace

bool Schedule::IsDue(WallTime last, WallTime now) const {
  const WallTime origin = WallTime() + offset;
  return (last - origin) / every != (now - origin) / every;
}

absl::Status CheckName(const std::string& name) {
  if (!name.empty() && name.size() <= kNameBytesMax && name.front() != '-' &&
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("a name must have 1 to ", kNameBytesMax,
                   " lowercase letters, digits and dashes, and no leading dash"));
}

absl::StatusOr<Schedule> ParseSchedule(const std::string& name, const std::string& settings) {
  RETURN_IF_ERROR(CheckName(name));
  if (settings.size() > kSettingsBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the settings have more than ", kSettingsBytesMax, " bytes"));
  }
  Schedule schedule;
  std::set<std::string> seen;
  for (const absl::string_view setting : absl::StrSplit(settings, ':', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> pair =
        absl::StrSplit(setting, absl::MaxSplits('=', 1));
    RETURN_IF_ERROR(ParseSetting(pair.first, pair.second, schedule));
    if (!seen.insert(pair.first).second)
      return absl::InvalidArgumentError("'" + pair.first + "' is set twice");
  }
  if (schedule.every == Duration(0))
    return absl::InvalidArgumentError("'every' must be set, to at least 1s");
  if (schedule.offset >= schedule.every)
    return absl::InvalidArgumentError("'offset' must be less than 'every'");
  return schedule;
}

absl::Status CheckMayArchiveLog(uint32_t agreed_version) {
  constexpr uint32_t kLogArchiveVersion = 9;
  if (agreed_version >= kLogArchiveVersion) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the log archive needs a finished upgrade: run `lockstep upgrade finish`");
}

}  // namespace lockstep::backups
