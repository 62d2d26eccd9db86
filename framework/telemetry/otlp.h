// The messages of OpenTelemetry's trace service, in protobuf's wire format.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_OTLP_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_OTLP_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/time.h"
#include "framework/runtime/trace.h"
#include "framework/telemetry/trace_context.h"

namespace lockstep::telemetry {

inline constexpr char kExportMethod[] =
    "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

// Borrows its texts.
struct Span final {
  enum class Kind { kInternal = 1, kServer = 2 };

  TraceContext context;
  uint64_t id = 0;
  std::string_view name;
  Kind kind = Kind::kInternal;
  WallTime begin;
  WallTime end;
  std::vector<runtime::TraceField> attributes{};
  std::string_view trace_state{};
  bool has_failed = false;
};

// Encoded spans. Two batches are joined by appending their bytes.
struct SpanBatch final {
  std::string bytes;
  uint64_t count = 0;

  void Add(const Span& span);
};

std::string EncodeExportRequest(const std::vector<runtime::TraceField>& resource,
                                const SpanBatch& batch);
// Reads partial_success.rejected_spans of a response. 0 if it is missing or malformed.
uint64_t RejectedSpans(std::string_view response);

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_OTLP_H_
