#include "framework/telemetry/request_report.h"

#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/grpc/grpc_types.h"

namespace lockstep::telemetry {
namespace {

constexpr std::array kStageNames = {"queue",     "forward",    "fsync",    "quorum",
                                    "apply",     "read_index", "catch_up", "query",
                                    "timestamp", "shard",      "wait"};
static_assert(kStageNames.size() == runtime::kStageCount);

// Collects fields, and owns the texts that were made for them.
class FieldList final {
 public:
  void Add(runtime::TraceField field) { fields_.push_back(field); }
  // Leaves out an empty text. Keys are arbitrary bytes, so it escapes them as C does.
  void AddEscaped(std::string_view key, const runtime::Excerpt& excerpt) {
    const std::string_view text = excerpt.text();
    if (text.empty()) return;
    Add({key, Own(absl::CHexEscape({text.data(), text.size()}) +
                  (excerpt.is_truncated() ? "..." : ""))});
  }
  void AddEscaped(std::string_view key, std::string_view text) {
    runtime::Excerpt excerpt;
    excerpt.Set(text);
    AddEscaped(key, excerpt);
  }
  std::string_view Own(std::string text) { return texts_.emplace_back(std::move(text)); }
  const std::vector<runtime::TraceField>& fields() const { return fields_; }

 private:
  std::deque<std::string> texts_;
  std::vector<runtime::TraceField> fields_;
};

// By OpenTelemetry's conventions, a client's mistake is not an error of the server's span.
bool IsServerError(const RequestReport& report) {
  if (report.is_http) return report.code >= 500;
  using enum edge::GrpcCode;
  constexpr edge::GrpcCode kErrors[] = {kUnknown,  kDeadlineExceeded, kUnimplemented,
                                        kInternal, kUnavailable,      kDataLoss};
  return std::ranges::count(kErrors, static_cast<edge::GrpcCode>(report.code)) > 0;
}

// Backends index span names, so a client must not be able to invent them.
std::string_view SpanName(const RequestReport& report) {
  if (!report.is_http) return report.method.substr(1);
  constexpr std::string_view kMethods[] = {"GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"};
  return std::ranges::count(kMethods, report.method) > 0 ? report.method : "HTTP";
}

void AddServerAttributes(const RequestReport& report, const runtime::Timeline::Subject& subject,
                         FieldList& list) {
  if (report.is_http) {
    list.AddEscaped("http.request.method", report.method);
    list.AddEscaped("url.path", report.path);
    list.Add({"http.response.status_code", report.code});
  } else {
    const size_t slash = report.method.rfind('/');
    list.Add({"rpc.system", "grpc"});
    list.Add({"rpc.service", report.method.substr(1, slash - 1)});
    list.Add({"rpc.method", report.method.substr(slash + 1)});
    list.Add({"rpc.grpc.status_code", report.code});
  }
  list.Add({"lockstep.client", report.client});
  list.Add({"lockstep.group", report.group.value()});
  list.AddEscaped("lockstep.key", subject.key);
  list.AddEscaped("lockstep.range_end", subject.range_end);
  list.AddEscaped("user.name", subject.user);
}

void AddDurations(Duration total, const runtime::Timeline& timeline, FieldList& list) {
  const auto add = [&](const char* name, Duration took) {
    if (took >= Milliseconds(1))
      list.Add({list.Own(absl::StrCat(name, "_ms")), took / Milliseconds(1)});
  };
  list.Add({"ms", total / Milliseconds(1)});
  for (size_t i = 0; i < runtime::kStageCount; ++i) {
    add(kStageNames[i], timeline.totals()[i]);
    total -= timeline.totals()[i];
  }
  add("other", total);
}

}  // namespace

const char* StageName(runtime::Stage stage) { return kStageNames[static_cast<size_t>(stage)]; }

std::string CodeName(const RequestReport& report) {
  if (report.is_http) return absl::StrCat(report.code);
  return std::string(edge::GrpcCodeName(static_cast<edge::GrpcCode>(report.code)));
}

void LogSlowRequest(const RequestReport& report, const runtime::Timeline& timeline,
                    uint64_t suppressed, runtime::Trace& trace) {
  FieldList list;
  list.AddEscaped("method", report.method);
  list.AddEscaped("path", report.path);
  list.AddEscaped("key", timeline.subject().key);
  list.AddEscaped("range_end", timeline.subject().range_end);
  list.Add({"client", report.client});
  list.AddEscaped("user", timeline.subject().user);
  list.Add({"group", report.group.value()});
  list.Add({"code", list.Own(CodeName(report))});
  AddDurations(report.end - report.begin, timeline, list);
  if (!report.is_stream) {
    list.Add({"request_bytes", uint64_t{report.request_bytes}});
    list.Add({"response_bytes", uint64_t{report.response_bytes}});
  }
  if (report.context) list.Add({"trace_id", list.Own(report.context->TraceId())});
  if (suppressed > 0) list.Add({"suppressed", suppressed});
  trace.Emit(runtime::TraceLevel::kWarning, "request.slow", list.fields());
}

SpanBatch SpansOf(const RequestReport& report, const runtime::Timeline& timeline, WallTime end,
                  base::SequentialRandom& ids) {
  // All times derive from one reading of the wall clock, which may jump.
  const auto wall = [&](MonoTime time) { return end + (time - report.end); };
  const auto next_id = [&] { return std::max<uint64_t>(1, ids.Next()); };
  FieldList attributes;
  AddServerAttributes(report, timeline.subject(), attributes);
  const Span server{.context = *report.context,
                    .id = next_id(),
                    .name = SpanName(report),
                    .kind = Span::Kind::kServer,
                    .begin = wall(report.begin),
                    .end = end,
                    .attributes = attributes.fields(),
                    .trace_state = report.trace_state,
                    .has_failed = IsServerError(report)};
  SpanBatch batch;
  batch.Add(server);
  for (const runtime::Timeline::Interval& interval : timeline.intervals()) {
    Span child{.context = server.context,
               .id = next_id(),
               .name = StageName(interval.stage),
               .begin = wall(interval.begin),
               .end = wall(interval.end),
               .trace_state = report.trace_state};
    child.context.parent = server.id;
    if (interval.group != GroupId(0))
      child.attributes.emplace_back("lockstep.group", interval.group.value());
    if (interval.index != 0) child.attributes.emplace_back("lockstep.index", interval.index);
    batch.Add(child);
  }
  return batch;
}

}  // namespace lockstep::telemetry
