// Generated requests through the request monitor: their spans at a collector that may fail, their
// slow log lines, and their metrics.
#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "framework/base/varint.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/telemetry/collector_client.h"
#include "framework/telemetry/otlp.h"
#include "framework/telemetry/request_monitor.h"
#include "sim/scenario/stage.h"
#include "workloads/components/edge/grpc_port.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

// The values of a protobuf field. Numbers are in digits.
std::vector<std::string> ProtoFields(std::string_view message, uint64_t field) {
  std::vector<std::string> values;
  while (const auto tag = base::TakeVarint(message)) {
    uint64_t number = *tag % 8 == 1 ? 8 : base::TakeVarint(message).value_or(0);
    const std::string bytes(message.substr(0, *tag % 8 == 0 ? 0 : number));
    message.remove_prefix(bytes.size());
    if (*tag % 8 == 1) std::memcpy(&number, bytes.data(), bytes.size());
    if (*tag / 8 == field) values.push_back(*tag % 8 == 2 ? bytes : Text(number));
  }
  return values;
}

std::string ProtoField(std::string_view message, uint64_t field) {
  return absl::StrJoin(ProtoFields(message, field), "");
}

std::string OtlpAttributes(std::string_view message, uint64_t field) {
  std::string text;
  for (const std::string& pair : ProtoFields(message, field)) {
    if (ProtoField(pair, 1) != "lockstep.client")
      text += Text(" ", ProtoField(pair, 1), "=", ProtoField(ProtoField(pair, 2), 1),
                   ProtoField(ProtoField(pair, 2), 3));
  }
  return text;
}

std::string DescribeSpan(const std::string& span) {
  const int64_t ms =
      (std::stoll(ProtoField(span, 8)) - std::stoll(ProtoField(span, 7))) / 1'000'000;
  return Text(ProtoField(span, 5), " kind ", ProtoField(span, 6), " ", ms, "ms ",
              ProtoField(span, 3), " status ", ProtoField(ProtoField(span, 15), 3),
              OtlpAttributes(span, 9));
}

class TracingTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    port_.registry.AddUnary("/t.S/M",
                            [this](Fiber& fiber, const edge::GrpcRequest&, std::string* response) {
                              *response = "abc";
                              return edge::GrpcStatus(static_cast<edge::GrpcCode>(Work(fiber)), "");
                            });
    monitor_.Observe(GroupId(4), port_.registry);
    port_.registry.AddUnary(telemetry::kExportMethod,
                            std::bind_front(&TracingTrial::Collect, this));
    port_.pages.answer = std::bind_front(&TracingTrial::CollectOverHttp, this);
    auto pages = std::make_unique<HttpFunction>();
    pages->answer = [this](Fiber& fiber, const edge::HttpRequest&) {
      edge::HttpResponse response{Work(fiber), {}, "abc"};
      if (is_streaming_) response.more = [](Fiber&) { return std::string("event"); };
      return response;
    };
    pages_ = monitor_.Observe(GroupId(4), std::move(pages));
    Steps(30, {&TracingTrial::SendOne});
    Steps(1, {&TracingTrial::FloodLog});
    Steps(3, {&TracingTrial::CountEchoes, &TracingTrial::CountEvents});
  }

 private:
  enum Collector { kAccepts, kIsBusyOnce, kFails, kRejectsOne, kHangs };

  struct Request final {
    bool is_http = false;
    int code = 0;
    int64_t fsync_ms = 0;
    int64_t wait_ms = 0;
    int64_t other_ms = 0;
    std::string user{};
    std::string key{};
    std::string verb = "GET";
    std::string parent{};
    std::string state{};
    std::optional<absl::StatusCode> handler_error{};

    std::string ShownKey() const {
      return key.size() > 128 ? key.substr(0, 128) + "..." : key == "\n" ? "\\n" : key;
    }
    int64_t ms() const { return fsync_ms + wait_ms + other_ms; }
  };

  int Work(Fiber& fiber) {
    runtime::NoteUser(fiber, one_.user);
    for (const std::string& key : {one_.key, std::string("second")})
      runtime::NoteKeys(fiber, key, "z");
    for (const auto& [stage, ms] : {std::pair(runtime::Stage::kFsync, one_.fsync_ms),
                                    {runtime::Stage::kWait, one_.wait_ms}}) {
      const runtime::StageTimer timer(fiber, stage,
                                      GroupId(stage == runtime::Stage::kFsync ? 6 : 0));
      const runtime::StageTimer nested(fiber, runtime::Stage::kQuery);
      fiber.SleepFor(Milliseconds(ms));
    }
    fiber.SleepFor(Milliseconds(one_.other_ms));
    if (one_.handler_error) monitor_.NoteHandlerError(fiber, *one_.handler_error);
    return one_.code;
  }

  edge::HttpResponse CollectOverHttp(Fiber& fiber, const edge::HttpRequest& request) {
    Equal("an export's request",
          Text(request.method, request.target, request.headers.Find("Content-Type").value_or("")),
          "POST/v1/tracesapplication/x-protobuf");
    Equal("an export before the end of Retry-After", fiber.now() < busy_until_, false);
    edge::HttpResponse response{200, {}, ""};
    const edge::GrpcCode code = Take(fiber, request.body, &response.body).code;
    if (code == edge::GrpcCode::kInternal) response.status = Pick({301, 400, 404, 500});
    if (code != edge::GrpcCode::kUnavailable) return response;
    response.status = Pick({429, 502, 503, 504});
    response.headers.Add("Retry-After", "3");
    busy_until_ = fiber.now() + Seconds(3);
    return response;
  }

  edge::GrpcStatus Collect(Fiber& fiber, const edge::GrpcRequest& request, std::string* response) {
    Equal("an export over gRPC", options_.tracing->http == nullptr, true);
    return Take(fiber, std::string(request.message), response);
  }

  edge::GrpcStatus Take(Fiber& fiber, const std::string& request, std::string* response) {
    const Collector mood = std::exchange(collector_, kAccepts);
    if (mood == kIsBusyOnce) return {edge::GrpcCode::kUnavailable, ""};
    const std::string resource = ProtoField(request, 1);
    Equal("the spans' resource", OtlpAttributes(ProtoField(resource, 1), 1),
          " service.name=shop service.instance.id=65");
    std::ranges::move(ProtoFields(ProtoField(resource, 2), 2), std::back_inserter(spans_));
    if (mood == kHangs) fiber.SleepFor(Seconds(100));
    *response = mood == kRejectsOne ? "\n\002\b\001" : PickText({"", "\n\003\022\001x"});
    return {mood == kFails ? edge::GrpcCode::kInternal : edge::GrpcCode::kOk, ""};
  }

  void Send() {
    edge::HttpRequest request{one_.verb, "/v1/orders/7?secret", {}, "hello", 1, "client:1"};
    edge::Metadata metadata;
    for (const auto& [name, value] :
         {std::pair("traceparent", one_.parent), {"tracestate", one_.state}}) {
      request.headers.Add(name, value);
      metadata.Add(name, value);
    }
    Equal("a monitored request's code",
          one_.is_http
              ? pages_->Handle(fiber_, request).status
              : static_cast<int>(
                    channel_.Call(fiber_, "/t.S/M", "hello", {kNoDeadline, &metadata}).code),
          one_.code);
  }

  void SendOne() {
    const bool is_http = OneIn(2);
    const std::string trace = absl::BytesToHexString(Bytes(16));
    const std::string ids = Text("-", trace, "-00000000000000a1-");
    const bool has_parent = !OneIn(3);
    const bool is_sampled = has_parent ? !OneIn(4) : options_.tracing->samples_per_million > 0;
    one_ = {is_http,
            is_http ? Pick({200, 399, 400, 429, 499, 500, 507}) : static_cast<int>(Below(17)),
            Pick({0, 99, 250}),
            Pick({0, 400}),
            Pick({0, 51, 200}),
            PickText({"", "ann"}),
            PickText({"k", "\n", Word(128), Word(129)}),
            PickText({"GET", "BREW"}),
            "",
            PickText({"", Word(512), Word(513), "a\tb"})};
    one_.parent = has_parent
                      ? PickText({Text("00", ids, "0", int{is_sampled}),
                                  Text("01", ids, "f", 8 + int{is_sampled}, "-x")})
                      : PickText({"", "ff" + ids + "01", "00" + ids + "01-x", "01" + ids + "01x",
                                  "00" + ids + "A1", "00" + ids + "g1",
                                  "00-" + trace + "-0000000000000000-01",
                                  Text("00-", std::string(32, '0'), "-00000000000000a1-01")});
    // The methods of lockstep.Group carry a handler's error in a successful response.
    if (!is_http && OneIn(2))
      one_.handler_error =
          static_cast<absl::StatusCode>(one_.code != 0 ? one_.code : 1 + Below(16));
    Given(Text(one_.parent, " code ", one_.code));
    const Collector mood = collector_ =
        OneIn(2) ? kAccepts : Pick({kIsBusyOnce, kFails, kRejectsOne, kHangs});
    spans_.clear();
    Send();
    CheckSlowLine(has_parent ? trace : "");
    CheckLoad();
    mood == kAccepts ? monitor_.Flush(fiber_, kNoDeadline) : Sleep(Seconds(10));
    Equal("the spans at the collector", spans_.size(), is_sampled ? 3 : 0);
    if (is_sampled) CheckSpans(has_parent ? trace : "");
    const size_t lost = std::min<size_t>(spans_.size(), mood == kRejectsOne                ? 1
                                                        : mood == kFails || mood == kHangs ? 3
                                                                                           : 0);
    metrics_["tracing_dropped_spans_total"] += lost;
    metrics_["tracing_exported_spans_total"] += spans_.size() - lost;
    ++metrics_["requests_total"];
    metrics_["failed_requests_total"] += HasNodeFailed() ? 1 : 0;
    edge::MetricText text;
    monitor_.WriteMetrics(text);
    for (const auto& [name, value] : metrics_)
      Contains("the request metrics", text.text(), Text("\nlockstep_", name, " ", value, "\n"));
    Sleep(Seconds(1));
  }

  void CheckSlowLine(const std::string& trace) {
    const bool is_slow = one_.fsync_ms + one_.other_ms > 300;
    std::vector<RecordedTrace::Fields> lines = trace_.Take("request.slow");
    Equal("slow log lines", lines.size(), is_slow);
    if (!is_slow) return;
    ++metrics_["slow_requests_total"];
    RecordedTrace::Fields wanted = {
        {"method", one_.is_http ? one_.verb : "/t.S/M"},
        {"path", one_.is_http ? "/v1/orders/7" : ""},
        {"key", one_.ShownKey()},
        {"range_end", "z"},
        {"user", one_.user},
        {"group", "4"},
        {"code", one_.is_http ? Text(one_.code)
                              : Text(edge::GrpcCodeName(static_cast<edge::GrpcCode>(one_.code)))},
        {"ms", Text(one_.ms())},
        {"fsync_ms", Text(one_.fsync_ms)},
        {"wait_ms", one_.wait_ms > 0 ? "400" : ""},
        {"other_ms", Text(one_.other_ms)},
        {"query_ms", ""},
        {"request_bytes", "5"},
        {"response_bytes", "3"},
        {"suppressed", ""}};
    if (!trace.empty()) wanted["trace_id"] = trace;
    for (const auto& [name, value] : wanted)
      Equal("a field of the slow log", name + lines[0][name], name + value);
  }

  bool IsOneOf(std::initializer_list<int> codes) const {
    return std::ranges::count(codes, one_.code) > 0;
  }

  bool HasNodeFailed() const {
    if (one_.handler_error) {
      return one_.handler_error == absl::StatusCode::kInternal ||
             one_.handler_error == absl::StatusCode::kDataLoss;
    }
    return IsOneOf({13, 14, 15, 500}) || (one_.code == 4 && one_.ms() - one_.wait_ms >= 250);
  }

  void CheckLoad() {
    const bool is_limited = !one_.handler_error && IsOneOf({8, 429, 507});
    const telemetry::Tally tally = monitor_.TakeTallies().at(GroupId(4));
    Equal(
        "a request's load",
        Text(tally.total.requests, tally.total.bytes, tally.total.failures, tally.traffic.refused,
             tally.total.micros / 1000),
        Text(18, !IsOneOf({0, 200, 399}), is_limited || HasNodeFailed(), one_.ms() - one_.wait_ms));
    Equal("its client and method",
          tally.clients.entries().at(0).name + tally.methods.entries().at(0).name,
          Text(one_.user.empty() ? "aclient" : "uann", "m",
               one_.is_http ? one_.verb + " /v1/orders" : "t.S/M"));
    for (const telemetry::SlowRequest& slow : tally.slow)
      Equal("a slow request", Text(slow.stage, slow.micros / 1000, slow.key),
            Text("fsync", one_.ms() - one_.wait_ms, "k", one_.key.substr(0, 128)));
  }

  void CheckSpans(const std::string& trace) {
    const std::string state = !trace.empty() && one_.state.size() == 512 ? one_.state : "";
    Equal("the server's span", DescribeSpan(spans_[0]),
          Text(!one_.is_http        ? "t.S/M"
               : one_.verb == "GET" ? "GET"
                                    : "HTTP",
               " kind 2 ", one_.ms(), "ms ", state, " status ",
               IsOneOf({2, 4, 12, 13, 14, 15, 500, 507}) ? "2" : "",
               one_.is_http
                   ? " http.request.method=" + one_.verb + " url.path=/v1/orders/7 http.response"
                   : " rpc.system=grpc rpc.service=t.S rpc.method=M rpc.grpc",
               ".status_code=", one_.code, " lockstep.group=4 lockstep.key=", one_.ShownKey(),
               " lockstep.range_end=z", one_.user.empty() ? "" : " user.name=ann"));
    Equal("a stage's span", DescribeSpan(spans_[1]),
          Text("fsync kind 1 ", one_.fsync_ms, "ms ", state, " status  lockstep.group=6"));
    Equal("a wait's span", DescribeSpan(spans_[2]),
          Text("wait kind 1 ", one_.wait_ms, "ms ", state, " status "));
    Equal("the caller's span", absl::BytesToHexString(ProtoField(spans_[0], 4)),
          trace.empty() ? "" : "00000000000000a1");
    Equal("a stage's parent", ProtoField(spans_[1], 4), ProtoField(spans_[0], 2));
    if (!trace.empty())
      Equal("the trace id", absl::BytesToHexString(ProtoField(spans_[2], 1)), trace);
  }

  void FloodLog() {
    one_ = {true, 200, 301};
    Sleep(Seconds(10));
    for (int i = 0; i < 13; ++i) Send();
    Equal("slow log lines in ten seconds", trace_.Take("request.slow").size(), 10);
    Sleep(Seconds(7));
    Send();
    Equal("suppressed lines", trace_.Take("request.slow").at(0)["suppressed"], 3);
  }

  // Returns the bytes, requests, clients and methods since the last call.
  std::string TakeLoad() {
    const telemetry::Tally tally = monitor_.TakeTallies().at(GroupId(4));
    Equal("the bytes in the charts", tally.traffic.bytes, tally.total.bytes);
    std::string load = Text(tally.total.bytes, " ", tally.total.requests);
    for (const auto* table : {&tally.clients, &tally.methods}) {
      for (const auto& entry : table->entries()) load += " " + entry.name;
    }
    return load;
  }

  void CountEchoes() {
    const bool is_kept = OneIn(2);
    TakeLoad();
    const auto stream = channel_.OpenStream(fiber_, is_kept ? kKeptEcho : kStreamEcho, {}).value();
    const std::string names = Text(" aclient mt.Echo/", is_kept ? "Kept" : "Stream");
    for (int round = 0; round < 3; ++round) {
      std::string message = Bytes(1 + Below(100));
      stream->Write(fiber_, message);
      stream->Read(fiber_, &message);
      Equal("an open stream's load", TakeLoad(),
            Text(2 * message.size(), is_kept && round == 0 ? " 1" : " 0", names));
    }
    stream->EndWrites();
    for (std::string rest; stream->Read(fiber_, &rest);) {
    }
    Equal("an ended stream's load", TakeLoad(), is_kept ? "0 0" : "0 1" + names);
  }

  void CountEvents() {
    one_ = {.is_http = true, .code = 200, .user = "ann"};
    is_streaming_ = true;
    edge::HttpResponse response = pages_->Handle(fiber_, {"GET", "/v1/events", {}, ""});
    TakeLoad();
    response.more(fiber_);
    if (OneIn(2)) response = {};
    Equal("an event's load", TakeLoad(), "5 0 uann mGET /v1/events");
  }

  telemetry::TracingOptions DrawTracing() {
    telemetry::TracingOptions tracing{kAddress, "shop", "", Pick({0U, telemetry::kSampleAll})};
    if (OneIn(2)) {
      tracing.http = std::make_shared<telemetry::HttpCollector>(
          telemetry::HttpCollector{edge::ParseHttpUrl("http://server/v1/traces").value()});
    }
    return tracing;
  }

  const telemetry::Options options_{.tracing = DrawTracing()};
  runtime::Environment traced_{environment_.node,
                               environment_.shard,
                               environment_.scheduler,
                               environment_.clock,
                               environment_.random,
                               environment_.network,
                               environment_.disk,
                               environment_.offload,
                               environment_.mailbox,
                               environment_.fault_points,
                               trace_};
  Request one_;
  bool is_streaming_ = false;
  Collector collector_ = kAccepts;
  MonoTime busy_until_;
  std::vector<std::string> spans_;
  std::map<std::string, size_t> metrics_ = {{"tracing_queue_bytes", 0}};
  telemetry::RequestMonitor monitor_{traced_, environment_.network, options_};
  std::unique_ptr<edge::HttpHandler> pages_;
  GrpcPort port_{environment_, server_network_, {}, true};
  edge::GrpcChannel channel_{environment_.scheduler, environment_.network, kAddress};
};

}  // namespace

void TryTracing(const Setup& setup) {
  // One request's spans must fit.
  setup.stage.world().draws().FixLimit("tracing.queue_bytes", 4096);
  TracingTrial(setup).Run();
}

}  // namespace lockstep::components
