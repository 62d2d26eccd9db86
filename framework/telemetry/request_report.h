// A finished request as a log line and as spans.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_REPORT_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_REPORT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/random.h"
#include "framework/runtime/timeline.h"
#include "framework/runtime/trace.h"
#include "framework/telemetry/otlp.h"

namespace lockstep::telemetry {

// Borrows its texts. It has no bodies, query strings or error messages, which may contain secrets.
struct RequestReport final {
  GroupId group;
  std::string_view method;  // "/package.Service/Method", or an HTTP method
  std::string_view client;
  size_t request_bytes = 0;
  bool is_http = false;
  bool is_stream = false;
  std::string_view path{};  // of an HTTP request
  std::optional<TraceContext> context{};
  std::string trace_state{};  // a copy, because the metadata may change during the call
  int code = 0;               // a GrpcCode, or an HTTP status
  size_t response_bytes = 0;
  MonoTime begin{};
  MonoTime end{};
};

const char* StageName(runtime::Stage stage);
// "Unavailable", or "503".
std::string CodeName(const RequestReport& report);

// `suppressed`: the slow requests that were not logged since the previous line.
void LogSlowRequest(const RequestReport& report, const runtime::Timeline& timeline,
                    uint64_t suppressed, runtime::Trace& trace);

// One server span, followed by a child for each interval. `end` is the wall time of report.end.
// REQUIRES: the report has a context.
SpanBatch SpansOf(const RequestReport& report, const runtime::Timeline& timeline, WallTime end,
                  base::SequentialRandom& ids);

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_REPORT_H_
