#include "workloads/cluster/mixed/tracing.h"

#include <google/protobuf/unknown_field_set.h>

#include <memory>
#include <optional>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/node/admin_service.h"
#include "framework/telemetry/options.h"
#include "framework/telemetry/otlp.h"

namespace lockstep::mixed {
namespace {

constexpr char kCollectorAddress[] = "c1:4317";
constexpr marks::Mark kMarkTracedWrite{"tracing.write"};
constexpr marks::Mark kMarkTracedForward{"tracing.forwarded_write"};

// Decodes with protobuf's own parser, which shares no code with the exporter.
class OtlpMessage final {
 public:
  explicit OtlpMessage(const std::string& bytes) {
    using Field = google::protobuf::UnknownField;
    google::protobuf::UnknownFieldSet fields;
    CHECK(fields.ParseFromString(bytes)) << "an export request is malformed";
    for (int i = 0; i < fields.field_count(); ++i) {
      const Field& field = fields.field(i);
      if (field.type() == Field::TYPE_LENGTH_DELIMITED) {
        texts_[field.number()].emplace_back(field.length_delimited());
      } else {
        numbers_[field.number()] =
            field.type() == Field::TYPE_VARINT ? field.varint() : field.fixed64();
      }
    }
  }

  std::vector<std::string> All(int field) { return texts_[field]; }
  std::string Text(int field) { return texts_[field].empty() ? "" : texts_[field].front(); }
  OtlpMessage Child(int field) { return OtlpMessage(Text(field)); }
  int64_t Number(int field) { return static_cast<int64_t>(numbers_[field]); }

 private:
  std::map<int, std::vector<std::string>> texts_;
  std::map<int, uint64_t> numbers_;
};

}  // namespace

struct Tracing::Span final {
  explicit Span(OtlpMessage message)
      : trace_id(absl::BytesToHexString(message.Text(1))),
        id(absl::BytesToHexString(message.Text(2))),
        parent(absl::BytesToHexString(message.Text(4))),
        name(message.Text(5)),
        is_server(message.Number(6) == 2),
        begin(message.Number(7)),
        end(message.Number(8)) {
    for (const std::string& bytes : message.All(9)) {
      OtlpMessage attribute(bytes);
      numbers[attribute.Text(1)] = attribute.Child(2).Number(3);
    }
  }

  std::string trace_id;
  std::string id;
  std::string parent;
  std::string name;
  bool is_server;
  int64_t begin;
  int64_t end;
  std::map<std::string, int64_t> numbers;
};

Tracing::Tracing(uint64_t seed, Referee& referee)
    : referee_(referee),
      random_(base::KeyedDraw(seed, "mixed.tracing", 0, 0)),
      samples_per_million_(static_cast<uint32_t>(random_.Below(3)) * telemetry::kSampleAll / 2) {}

void Tracing::Configure(replica::NodeOptions& options) {
  const auto telemetry = std::make_shared<telemetry::Options>();
  telemetry->slow_request = Milliseconds(50);
  telemetry->tracing =
      telemetry::TracingOptions{kCollectorAddress, "mixed", "", samples_per_million_};
  // The simulator listens to all levels, so the value is only stored.
  telemetry->log_level = [level = runtime::TraceLevel::kInfo](auto wanted) mutable {
    return level = wanted.value_or(level);
  };
  options.telemetry = telemetry;
}

void Tracing::SpawnCollector(fiber::Scope& scope, runtime::Environment& environment) {
  scope.Spawn("mixed.collector", [this, &environment](Fiber& fiber) {
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(3000))));
    edge::GrpcRegistry registry;
    registry.AddUnary(telemetry::kExportMethod,
                      [this](Fiber& own, const edge::GrpcRequest& request, std::string* response) {
                        return Export(own, request.message, *response);
                      });
    const auto listener = environment.network.Listen(kCollectorAddress).value();
    edge::GrpcServer(environment.scheduler, environment.trace, registry).Serve(fiber, *listener);
  });
}

void Tracing::BeginTurn(Turn& turn) {
  if (turn.Chance(80)) {
    const auto draw_id = [this] {
      return absl::StrCat(absl::Hex(random_.Next(), absl::kZeroPad16));
    };
    std::string trace_id = draw_id();
    trace_id += draw_id();
    const Parent& parent = parents_[trace_id] = {draw_id(), turn.Chance(80)};
    turn.headers.Add("traceparent", absl::StrCat("00-", trace_id, "-", parent.span_id,
                                                 parent.is_sampled ? "-01" : "-00"));
  }
  if (&turn.keyspace != &turn.stage.cluster.main() || !turn.Chance(2)) return;
  const std::string level = turn.Chance(50) ? "debug" : "error";
  const Reply reply = turn.Call(replica::kLogLevelMethod, level);
  turn.JudgeAccess(reply, reply.local, /*needs_root=*/true);
  turn.Require(!reply.ok() || reply.answer.body == level, reply, "names another log level");
}

edge::GrpcStatus Tracing::Export(Fiber& fiber, absl::string_view request, std::string& response) {
  const uint64_t fate = random_.Below(40);
  if (fate == 0) return {edge::GrpcCode::kUnavailable, "try again"};
  CheckBatch(request);
  if (fate == 1) return {edge::GrpcCode::kInternal, "the spans were taken nevertheless"};
  if (fate == 2) fiber.SleepFor(Seconds(60));
  if (fate == 3) response = "\x0a\x02\x08\x01";  // one rejected span
  return {};
}

void Tracing::CheckBatch(absl::string_view request) {
  std::vector<Span> spans;
  for (const std::string& bytes : OtlpMessage(std::string(request)).Child(1).Child(2).All(2)) {
    const Span& span = spans.emplace_back(OtlpMessage(bytes));
    Require(span.trace_id.size() == 32 && span.id.size() == 16, span, "has a malformed id");
    Require(span_ids_.insert(span.id).second, span, "was exported twice");
    Require(span.begin <= span.end, span, "ends before it begins");
  }
  for (size_t i = 0; i < spans.size();) {
    const Span& server = spans[i];
    CheckServerSpan(server);
    std::set<std::string> stages;
    for (++i; i < spans.size() && !spans[i].is_server; ++i) {
      CheckStage(server, spans[i - 1], spans[i]);
      stages.insert(spans[i].name);
    }
    if (server.name != "etcdserverpb.KV/Put" || server.numbers.at("rpc.grpc.status_code") != 0)
      continue;
    // A snapshot can answer a write that this node's log never held or never committed.
    Require(stages.contains("fsync") || stages.contains("forward"), server,
            "succeeded without reaching a log");
    marks::Sometimes(stages.contains("apply"), kMarkTracedWrite);
    marks::Sometimes(stages.contains("apply") && stages.contains("forward"), kMarkTracedForward);
  }
}

void Tracing::CheckServerSpan(const Span& span) {
  Require(span.is_server, span, "came without its parent");
  const auto sent = parents_.find(span.trace_id);
  if (sent == parents_.end()) {
    return Require(span.parent.empty() && samples_per_million_ > 0, span,
                   "is of no client's trace");
  }
  Require(sent->second.is_sampled, span, "was not sampled by its client");
  Require(span.parent == sent->second.span_id, span, "is not a child of its client's span");
}

void Tracing::CheckStage(const Span& server, const Span& previous, const Span& stage) {
  static const std::map<std::string, std::set<std::string>> predecessors = {
      {"forward", {"queue"}},
      {"fsync", {"queue", "forward"}},
      {"quorum", {"fsync"}},
      {"apply", {"quorum"}}};
  Require(stage.trace_id == server.trace_id && stage.parent == server.id, stage,
          "has the wrong parent");
  Require(server.begin <= stage.begin && stage.end <= server.end, stage, "is outside its parent");
  Require(stage.name != "apply" || stage.numbers.contains("lockstep.index"), stage,
          "names no log entry");
  const auto allowed = predecessors.find(stage.name);
  if (allowed == predecessors.end()) return;
  Require(allowed->second.contains(previous.name) && previous.end == stage.begin, stage,
          "does not begin where the previous stage of a write ends");
}

void Tracing::Require(bool holds, const Span& span, const char* verdict) {
  if (holds || referee_.violation) return;
  referee_.violation = checkers::Violation{
      "tracing", absl::StrCat("the span ", span.name, " ", verdict), "trace " + span.trace_id};
}

}  // namespace lockstep::mixed
