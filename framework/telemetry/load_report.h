// A LoadLog as the TopResponse of framework/telemetry/top.proto, with only what the viewer may see.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_REPORT_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_REPORT_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/ids.h"
#include "framework/telemetry/load_log.h"

namespace lockstep::telemetry {

// A table has this many rows for each of the three weights.
inline constexpr size_t kReportedRows = 50;

struct LoadViewer final {
  // None: the viewer sees every request of the port. At most kClientBytesMax long.
  std::optional<std::string> user{};
  // Whether that user may read the key, or all keys with the prefix. May suspend.
  std::function<bool(NameKind kind, std::string_view key, bool is_prefix)> may_read{};
};

// Each of these returns fields of the response, and they can be concatenated.

// Copies what it needs before may_read suspends.
std::string ReportLoad(const LoadLog& log, Duration window, MonoTime now, const LoadViewer& viewer);
// The totals of each port, without any client or key.
std::string ReportKeyspaces(const std::map<GroupId, LoadLog>& logs, Duration window, MonoTime now);
// The charts' points. They have no client, method or key either.
std::string ReportHistory(const LoadLog& log, MonoTime now);

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_REPORT_H_
