#include "server/backups/archive_health.h"

#include <boost/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/backups/log/archiver.h"
#include "framework/backups/log/restore_point.h"
#include "framework/health/report.h"

namespace lockstep::server {
namespace {

// An election, or a few repeated requests, take less.
constexpr Duration kArchiveLagMax = Seconds(10);

}  // namespace

boost::json::object ArchiveAsJson(const backups::ScheduleState& state) {
  boost::json::object json{{"gaps", state.archive_gaps}};
  if (state.archiver == nullptr) return json;
  const backups::ArchiveStatus status = state.archiver->status();
  if (status.has_caught_up) json["lag_ms"] = status.lag / Milliseconds(1);
  json["error"] = health::AsUtf8(status.error.empty() ? status.upkeep_error : status.error);
  if (!status.restorable) return json;
  const WallTime from = backups::RoundUpToMilliseconds(status.restorable->from);
  if (from > status.restorable->until) return json;
  json["from"] = backups::FormatInstant(from);
  json["until"] = backups::FormatInstant(status.restorable->until);
  return json;
}

std::vector<Condition> ExamineArchives(const backups::Scheduler::States& states) {
  std::vector<Condition> found;
  for (const auto& [name, state] : states) {
    if (state->archiver == nullptr) continue;
    const backups::ArchiveStatus status = state->archiver->status();
    const auto add = [&](const char* check, const std::string& problem, const std::string& advice) {
      found.push_back(
          {Condition::Severity::kWarning,
           check,
           health::AsUtf8(absl::StrCat("the log archive of the schedule ", name, " ", problem)),
           {{health::AsUtf8(advice), "lockstep backup schedule list"}}});
    };
    if (status.lag > kArchiveLagMax) {
      add("archive_lagging",
          absl::StrCat("may lack the writes of the last ", status.lag / Seconds(1),
                       status.has_caught_up ? " s" : " s or more", status.error.empty() ? "" : ": ",
                       status.error),
          "Remove that cause, or check that " + state->url +
              " is reachable and fast enough. Clients are not affected.");
    }
    if (status.lacks_backup) {
      add("archive_lacks_backup", "cannot restore the present, because no backup precedes it",
          "Wait for the backup that the leader takes by itself. The log event archive.gap says why "
          "it is needed.");
    }
    if (!status.upkeep_error.empty()) {
      add("archive_upkeep_failing", "cannot be checked, merged or trimmed: " + status.upkeep_error,
          "Allow listing, reading and deleting in " + state->url + ".");
    }
  }
  return found;
}

}  // namespace lockstep::server
