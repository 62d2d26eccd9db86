// The traceparent and tracestate headers of W3C Trace Context.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_TRACE_CONTEXT_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_TRACE_CONTEXT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace lockstep::telemetry {

struct TraceContext final {
  uint64_t trace_high = 0;
  uint64_t trace_low = 0;
  uint64_t parent = 0;  // the caller's span; 0: the trace begins here
  bool is_sampled = false;

  // 32 hex digits.
  std::string TraceId() const;
};

// Nothing if it is malformed. The request then counts as one without the header.
std::optional<TraceContext> ParseTraceParent(std::string_view header);

// Whether a span may carry it: at most 512 printable ASCII characters.
bool IsUsableTraceState(std::string_view header);

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_TRACE_CONTEXT_H_
