#include "framework/telemetry/request_monitor.h"

#include <array>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "framework/telemetry/request_report.h"
#include "framework/telemetry/span_exporter.h"

namespace lockstep::telemetry {
namespace {

constexpr int kSlowLinesPerWindow = 10;
constexpr Duration kSlowLineWindow = Seconds(10);
// nginx's status for a request whose client left before the response.
constexpr int kClientClosedRequest = 499;

template <typename Headers>
std::string_view HeaderOf(const Headers& headers, const char* name) {
  const auto value = headers.Find(name);
  return value ? std::string_view(value->data(), value->size()) : std::string_view();
}

RequestReport ReportOf(GroupId group, const edge::GrpcRequest& request) {
  return {.group = group,
          .method = {request.method.data(), request.method.size()},
          .client = request.peer,
          .request_bytes = request.message.size()};
}

RequestReport ReportOf(GroupId group, const edge::HttpRequest& request) {
  return {.group = group,
          .method = request.method,
          .client = request.peer,
          .request_bytes = request.body.size(),
          .is_http = true,
          .path = request.path()};
}

// What a request has only while tracing is on.
struct Sampling final {
  TraceContext context;
  std::string trace_state{};
};

}  // namespace

class RequestMonitor::Reporter final {
 public:
  Reporter(runtime::Environment& environment, runtime::Network& network, const Options& options)
      : environment_(environment), options_(options), window_end_(environment.scheduler.now()) {
    if (!options.tracing) return;
    random_ = base::SequentialRandom(environment.random.Draw("tracing.ids"));
    TracingOptions tracing = *options.tracing;
    if (tracing.instance_id.empty())
      tracing.instance_id = absl::StrCat(absl::Hex(environment.node.value()));
    exporter_.emplace(environment.scheduler, network, environment.trace, std::move(tracing));
  }

  bool is_tracing() const { return exporter_.has_value(); }

  // Null if the request has no trace context. REQUIRES: is_tracing().
  template <typename Headers>
  [[gnu::noinline]] std::unique_ptr<Sampling> Sample(const Headers& headers) {
    if (const auto parent = ParseTraceParent(HeaderOf(headers, "traceparent"))) {
      const std::string_view state = HeaderOf(headers, "tracestate");
      return std::make_unique<Sampling>(
          Sampling{*parent, std::string(IsUsableTraceState(state) ? state : "")});
    }
    if (random_.Below(kSampleAll) >= options_.tracing->samples_per_million) return nullptr;
    return std::make_unique<Sampling>(Sampling{{random_.Next(), random_.Next(), 0, true}});
  }

  // Adds a finished request to the metrics, and returns whether it was slow.
  bool Count(Duration took, const runtime::Timeline& timeline) {
    const Duration waited = timeline.totals()[static_cast<size_t>(runtime::Stage::kWait)];
    ++requests_;
    for (size_t i = 0; i < runtime::kStageCount; ++i)
      stage_ns_[i] += static_cast<uint64_t>(timeline.totals()[i].count());
    return took - waited > options_.slow_request;
  }

  void Report(const RequestReport& report, const runtime::Timeline& timeline, bool is_slow) {
    if (timeline.is_sampled()) exporter_->Add(SpansOf(report, timeline, clock().Wall(), random_));
    if (is_slow) OnSlow(report, timeline);
  }

  void Flush(Fiber& fiber, MonoTime deadline) {
    if (exporter_) exporter_->Flush(fiber, deadline);
  }

  RequestTotals totals() const {
    const SpanExporter::Counts spans = exporter_ ? exporter_->counts() : SpanExporter::Counts();
    return {requests_,      slow_requests_, stage_ns_,
            spans.exported, spans.dropped,  spans.queued_bytes};
  }

  void WriteMetrics(edge::MetricText& text, RequestTotals all) const {
    all.Add(totals());
    text.Counter("lockstep_requests_total", "Finished client requests, without long-lived streams",
                 all.requests);
    text.Counter("lockstep_slow_requests_total",
                 "Requests that took longer than --warning-unary-request-duration",
                 all.slow_requests);
    for (size_t i = 0; i < stage_ns_.size(); ++i) {
      text.Counter("lockstep_request_stage_seconds_total", "Time that requests spent in each stage",
                   edge::Decimal{static_cast<int64_t>(all.stage_ns[i] / 1000), 6},
                   {{"stage", StageName(static_cast<runtime::Stage>(i))}});
    }
    text.Counter("lockstep_tracing_exported_spans_total", "Spans that the collector accepted",
                 all.exported_spans);
    text.Counter("lockstep_tracing_dropped_spans_total",
                 "Spans lost to a full queue or a failed export", all.dropped_spans);
    text.Gauge("lockstep_tracing_queue_bytes", "Size of the spans that wait for the collector",
               all.queued_span_bytes);
  }

  runtime::Clock& clock() { return environment_.clock; }

 private:
  void OnSlow(const RequestReport& report, const runtime::Timeline& timeline) {
    ++slow_requests_;
    if (report.end >= window_end_) {
      window_end_ = report.end + kSlowLineWindow;
      lines_left_ = kSlowLinesPerWindow;
    }
    if (lines_left_ == 0) {
      ++suppressed_;
      return;
    }
    --lines_left_;
    LogSlowRequest(report, timeline, std::exchange(suppressed_, 0), environment_.trace);
  }

  runtime::Environment& environment_;
  const Options& options_;
  uint64_t requests_ = 0;
  uint64_t slow_requests_ = 0;
  // Unsigned, because many long polls add up to an overflow. Prometheus takes that for a reset.
  std::array<uint64_t, runtime::kStageCount> stage_ns_{};
  MonoTime window_end_;
  int lines_left_ = 0;
  uint64_t suppressed_ = 0;
  base::SequentialRandom random_{0};
  std::optional<SpanExporter> exporter_;
};

// Lives on the handler's stack, so that a request is also reported when its fiber is unwound.
// Only a slow or sampled request gets a report. Declare it `uninitialized`, or the compiler fills
// the timeline's buffers with a pattern, which costs more than the timing does.
class RequestMonitor::Call final {
 public:
  Call(Reporter& reporter, Fiber& fiber, GroupId group, const edge::GrpcRequest& request,
       bool is_stream)
      : Call(reporter, fiber, group, &request, request.metadata, is_stream) {}
  Call(Reporter& reporter, Fiber& fiber, GroupId group, const edge::HttpRequest& request)
      : Call(reporter, fiber, group, &request, request.headers, /*is_stream=*/false) {}
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  ~Call() {
    fiber_.set_timeline(outer_);
    if (code_ == static_cast<int>(edge::kForwardToShard)) return;  // shard 0 reports it
    if (is_stream_ && !timeline_.subject().has_keys) return;
    // The scheduler's time stands still while a handler computes.
    const MonoTime end = reporter_.clock().Monotonic();
    const bool is_slow = reporter_.Count(end - begin_, timeline_);
    if (is_slow || timeline_.is_sampled()) Report(end, is_slow);
  }

  void SetResponse(int code, size_t bytes) {
    code_ = code;
    response_bytes_ = bytes;
  }

 private:
  using Request = std::variant<const edge::GrpcRequest*, const edge::HttpRequest*>;

  template <typename Headers>
  Call(Reporter& reporter, Fiber& fiber, GroupId group, Request request, const Headers& headers,
       bool is_stream)
      : reporter_(reporter),
        fiber_(fiber),
        outer_(fiber.timeline()),
        group_(group),
        request_(request),
        begin_(fiber.scheduler().now()),
        sampling_(reporter.is_tracing() ? reporter.Sample(headers) : nullptr),
        is_stream_(is_stream),
        timeline_(reporter.clock(), sampling_ != nullptr && sampling_->context.is_sampled) {
    fiber.set_timeline(&timeline_);
  }

  int CancelledCode(MonoTime end) const {
    const auto* const grpc = std::get_if<const edge::GrpcRequest*>(&request_);
    if (grpc == nullptr) return kClientClosedRequest;
    return static_cast<int>(end >= (*grpc)->deadline ? edge::GrpcCode::kDeadlineExceeded
                                                     : edge::GrpcCode::kCancelled);
  }

  [[gnu::noinline]] void Report(MonoTime end, bool is_slow) const {
    RequestReport report =
        std::visit([this](const auto* request) { return ReportOf(group_, *request); }, request_);
    report.is_stream = is_stream_;
    if (sampling_ != nullptr) {
      report.context = sampling_->context;
      report.trace_state = sampling_->trace_state;
    }
    report.code = fiber_.cancelled() ? CancelledCode(end) : code_;
    report.response_bytes = response_bytes_;
    report.begin = begin_;
    report.end = end;
    reporter_.Report(report, timeline_, is_slow);
  }

  Reporter& reporter_;
  Fiber& fiber_;
  runtime::Timeline* const outer_;
  const GroupId group_;
  const Request request_;
  const MonoTime begin_;
  const std::unique_ptr<Sampling> sampling_;
  const bool is_stream_;
  int code_ = 0;
  size_t response_bytes_ = 0;
  runtime::Timeline timeline_;
};

class RequestMonitor::HttpService final : public edge::HttpHandler {
 public:
  HttpService(Reporter& reporter, GroupId group, std::unique_ptr<edge::HttpHandler> service)
      : reporter_(reporter), group_(group), service_(std::move(service)) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    __attribute__((uninitialized)) Call call(reporter_, fiber, group_, request);
    edge::HttpResponse response = service_->Handle(fiber, request);
    call.SetResponse(response.status, response.body.size());
    return response;
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return service_->Refuse(refusal);
  }

 private:
  Reporter& reporter_;
  const GroupId group_;
  const std::unique_ptr<edge::HttpHandler> service_;
};

RequestMonitor::RequestMonitor(runtime::Environment& environment, runtime::Network& network,
                               const Options& options)
    : reporter_(std::make_unique<Reporter>(environment, network, options)) {}

RequestMonitor::~RequestMonitor() = default;

void RequestMonitor::Observe(GroupId group, edge::GrpcRegistry& registry) {
  const auto unary = [this, group](Fiber& fiber, const edge::GrpcRequest& request,
                                   std::string* response, const edge::UnaryHandler& next) {
    __attribute__((uninitialized))
    Call call(*reporter_, fiber, group, request, /*is_stream=*/false);
    edge::GrpcStatus status = next(fiber, request, response);
    call.SetResponse(static_cast<int>(status.code), response->size() + request.room.sent_bytes());
    return status;
  };
  const auto streaming = [this, group](Fiber& fiber, const edge::GrpcRequest& request,
                                       edge::GrpcServerStream& stream,
                                       const edge::StreamHandler& next) {
    __attribute__((uninitialized)) Call call(*reporter_, fiber, group, request, /*is_stream=*/true);
    edge::GrpcStatus status = next(fiber, request, stream);
    call.SetResponse(static_cast<int>(status.code), 0);
    return status;
  };
  for (const auto& [name, method] : registry.methods()) registry.Intercept(name, unary, streaming);
}

std::unique_ptr<edge::HttpHandler> RequestMonitor::Observe(
    GroupId group, std::unique_ptr<edge::HttpHandler> service) {
  return std::make_unique<HttpService>(*reporter_, group, std::move(service));
}

void RequestMonitor::Flush(Fiber& fiber, MonoTime deadline) { reporter_->Flush(fiber, deadline); }

RequestTotals RequestMonitor::totals() const { return reporter_->totals(); }

void RequestMonitor::WriteMetrics(edge::MetricText& text, RequestTotals others) const {
  reporter_->WriteMetrics(text, others);
}

void RequestTotals::Add(const RequestTotals& other) {
  requests += other.requests;
  slow_requests += other.slow_requests;
  for (size_t i = 0; i < stage_ns.size(); ++i) stage_ns[i] += other.stage_ns[i];
  exported_spans += other.exported_spans;
  dropped_spans += other.dropped_spans;
  queued_span_bytes += other.queued_span_bytes;
}

}  // namespace lockstep::telemetry
