#include "framework/telemetry/otlp.h"

#include <variant>

#include "framework/base/varint.h"
#include "framework/edge/grpc/proto_writer.h"

namespace lockstep::telemetry {
namespace {

// The field numbers of opentelemetry/proto, by message.
enum AnyValueField { kStringValue = 1, kIntValue = 3 };
enum KeyValueField { kKey = 1, kValue = 2 };
enum SpanField {
  kTraceId = 1,
  kSpanId = 2,
  kTraceState = 3,
  kParentSpanId = 4,
  kName = 5,
  kKind = 6,
  kStartTime = 7,
  kEndTime = 8,
  kAttributes = 9,
  kStatus = 15
};
enum StatusField { kCode = 3 };
enum ScopeField { kScopeName = 1 };
enum ScopeSpansField { kScope = 1, kSpans = 2 };
enum ResourceField { kResourceAttributes = 1 };
enum ResourceSpansField { kResource = 1, kScopeSpans = 2 };
enum RequestField { kResourceSpans = 1 };
constexpr uint64_t kStatusCodeError = 2;
constexpr uint64_t kPartialSuccessTag = 1 << 3 | 2;
constexpr uint64_t kRejectedSpansTag = 1 << 3;

std::string IdBytes(uint64_t id) {
  std::string bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(id >> shift);
  return bytes;
}

std::string EncodeAttribute(const runtime::TraceField& field) {
  edge::ProtoWriter value;
  if (const auto* const text = std::get_if<std::string_view>(&field.value)) {
    value.Text(kStringValue, *text);
  } else if (const auto* const number = std::get_if<int64_t>(&field.value)) {
    value.Number(kIntValue, static_cast<uint64_t>(*number));
  } else {
    value.Number(kIntValue, std::get<uint64_t>(field.value));
  }
  edge::ProtoWriter pair;
  pair.Text(kKey, field.key);
  pair.Nested(kValue, value.bytes());
  return pair.bytes();
}

}  // namespace

void SpanBatch::Add(const Span& span) {
  edge::ProtoWriter out;
  out.Nested(kTraceId, IdBytes(span.context.trace_high) + IdBytes(span.context.trace_low));
  out.Nested(kSpanId, IdBytes(span.id));
  if (!span.trace_state.empty()) out.Text(kTraceState, span.trace_state);
  if (span.context.parent != 0) out.Nested(kParentSpanId, IdBytes(span.context.parent));
  out.Text(kName, span.name);
  out.Number(kKind, static_cast<uint64_t>(span.kind));
  out.Fixed64(kStartTime, static_cast<uint64_t>(span.begin.ns));
  out.Fixed64(kEndTime, static_cast<uint64_t>(span.end.ns));
  for (const runtime::TraceField& field : span.attributes)
    out.Nested(kAttributes, EncodeAttribute(field));
  if (span.has_failed) {
    edge::ProtoWriter status;
    status.Number(kCode, kStatusCodeError);
    out.Nested(kStatus, status.bytes());
  }
  edge::ProtoWriter element;
  element.Nested(kSpans, out.bytes());
  bytes += element.bytes();
  ++count;
}

std::string EncodeExportRequest(const std::vector<runtime::TraceField>& resource,
                                const SpanBatch& batch) {
  edge::ProtoWriter attributes;
  for (const runtime::TraceField& field : resource)
    attributes.Nested(kResourceAttributes, EncodeAttribute(field));
  edge::ProtoWriter scope;
  scope.Text(kScopeName, "lockstep");
  edge::ProtoWriter scope_spans;
  scope_spans.Nested(kScope, scope.bytes());
  edge::ProtoWriter resource_spans;
  resource_spans.Nested(kResource, attributes.bytes());
  resource_spans.Nested(kScopeSpans, scope_spans.bytes() + batch.bytes);
  edge::ProtoWriter request;
  request.Nested(kResourceSpans, resource_spans.bytes());
  return request.bytes();
}

// Serializers write fields in the order of their numbers, and both of these have number 1.
uint64_t RejectedSpans(std::string_view response) {
  if (base::TakeVarint(response) != kPartialSuccessTag) return 0;
  const uint64_t size = base::TakeVarint(response).value_or(0);
  response = response.substr(0, size);
  if (base::TakeVarint(response) != kRejectedSpansTag) return 0;
  return base::TakeVarint(response).value_or(0);
}

}  // namespace lockstep::telemetry
