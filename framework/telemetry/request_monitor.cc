#include "framework/telemetry/request_monitor.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/host_names.h"
#include "framework/fiber/client_limit.h"
#include "framework/telemetry/request_report.h"
#include "framework/telemetry/span_exporter.h"
#include "framework/telemetry/stream_load.h"

namespace lockstep::telemetry {
namespace {

constexpr int kSlowLinesPerWindow = 10;
constexpr Duration kSlowLineWindow = Seconds(10);
// nginx's status for a request whose client left before the response.
constexpr int kClientClosedRequest = 499;
// A request that is given up sooner says more about its deadline than about the node.
constexpr Duration kFailingTimeoutMin = Milliseconds(250);
constexpr auto kWaitStage = static_cast<size_t>(runtime::Stage::kWait);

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

// kAnswered includes the errors that are the request's own fault.
enum class Outcome : uint8_t { kAnswered, kLimited, kTimedOut, kFailed };

Outcome OutcomeOfGrpc(edge::GrpcCode code) {
  using enum edge::GrpcCode;
  if (code == kUnavailable || code == kInternal || code == kDataLoss) return Outcome::kFailed;
  if (code == kDeadlineExceeded) return Outcome::kTimedOut;
  return code == kResourceExhausted ? Outcome::kLimited : Outcome::kAnswered;
}

Outcome OutcomeOfHttp(int status) {
  if (status == 429 || status == 507) return Outcome::kLimited;
  return status >= 500 ? Outcome::kFailed : Outcome::kAnswered;
}

Outcome OutcomeOfHandler(absl::StatusCode code) {
  const bool is_fault = code == absl::StatusCode::kInternal || code == absl::StatusCode::kDataLoss;
  return is_fault ? Outcome::kFailed : Outcome::kAnswered;
}

// What a request has only while tracing is on.
struct Sampling final {
  TraceContext context;
  std::string trace_state{};
};

// Monitors call these all the time, which would hide the clients' latency in the charts.
bool IsPoll(std::string_view method) {
  constexpr std::string_view kEndings[] = {"/Status",  "/MemberList", "/Top",   "/Diagnose",
                                           "/metrics", "/health",     "/ready", "Health/Check"};
  if (method.starts_with("GET /livez") || method.starts_with("GET /readyz")) return true;
  const bool is_built_in =
      !method.starts_with('/') || method.starts_with("/lockstep.") || method.starts_with("/grpc.");
  return is_built_in &&
         std::ranges::any_of(kEndings, [&](std::string_view end) { return method.ends_with(end); });
}

// "GET /v1/orders". Later segments of a path name single objects.
std::string RouteOf(const edge::HttpRequest& request) {
  std::string_view path = request.path();
  if (const size_t second = path.find('/', 1); second != std::string_view::npos)
    path = path.substr(0, path.find('/', second + 1));
  return (request.method + " ").append(path.substr(0, kMethodBytesMax));
}

}  // namespace

struct RequestMonitor::Port final {
  GroupId group;
  LoadMeter meter{};
  StreamLoad::List streams{};
  MethodNamer namer{};
  std::map<std::string, MethodTraits> traits_by_prefix{};

  MethodTraits TraitsOf(std::string_view method) const {
    for (const auto& [prefix, traits] : traits_by_prefix) {
      if (method.starts_with(prefix)) return traits;
    }
    return {.is_poll = IsPoll(method)};
  }
};

// What all calls of one method have in common.
struct RequestMonitor::Route final {
  Route(Port& its_port, std::string_view method)
      : port(its_port),
        name(method.substr(method.starts_with('/') ? 1 : 0)),
        traits(its_port.TraitsOf(method)),
        is_generic(method == edge::kGroupPropose || method == edge::kGroupProposeOnce ||
                   method == edge::kGroupQuery) {}

  Port& port;
  std::string name;
  MethodTraits traits;
  bool is_generic;
};

class RequestMonitor::Reporter final {
 public:
  Reporter(runtime::Environment& environment, runtime::Network& network, const Options& options)
      : environment_(environment), options_(options), window_end_(environment.scheduler.now()) {
    if (!options.tracing) return;
    random_ = base::SequentialRandom(environment.random.Draw("tracing.ids"));
    TracingOptions tracing = *options.tracing;
    if (tracing.instance_id.empty())
      tracing.instance_id = absl::StrCat(absl::Hex(environment.node.value()));
    exporter_.emplace(
        edge::TlsDevices{environment.scheduler, network, environment.clock, environment.trace},
        std::move(tracing));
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
    const Duration waited = timeline.totals()[kWaitStage];
    ++requests_;
    for (size_t i = 0; i < runtime::kStageCount; ++i)
      stage_ns_[i] += static_cast<uint64_t>(timeline.totals()[i].count());
    return took - waited > options_.slow_request;
  }

  void CountFailure() { ++failed_requests_; }

  void NoteHandlerError(const runtime::Timeline& request, absl::StatusCode code) {
    TakeHandlerError(request);
    handler_errors_.emplace_back(&request, code);
  }
  std::optional<absl::StatusCode> TakeHandlerError(const runtime::Timeline& request) {
    const auto found = std::ranges::find(handler_errors_, &request, &HandlerError::first);
    if (found == handler_errors_.end()) return std::nullopt;
    const absl::StatusCode code = found->second;
    handler_errors_.erase(found);
    return code;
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
    return {requests_,     slow_requests_,     stage_ns_,       spans.exported,
            spans.dropped, spans.queued_bytes, failed_requests_};
  }

  void WriteMetrics(edge::MetricText& text, RequestTotals all) const {
    all.Add(totals());
    text.Counter("lockstep_requests_total", "Finished client requests, without long-lived streams",
                 all.requests);
    text.Counter("lockstep_failed_requests_total",
                 "Requests that ended with an outage, a timeout or an internal error",
                 all.failed_requests);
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
  using HandlerError = std::pair<const runtime::Timeline*, absl::StatusCode>;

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
  uint64_t failed_requests_ = 0;
  std::vector<HandlerError> handler_errors_;  // few, because their requests are about to end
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
  Call(Reporter& reporter, Fiber& fiber, const Route& route, const edge::GrpcRequest& request,
       bool is_stream)
      : Call(reporter, fiber, route, &request, request.metadata, is_stream) {}
  Call(Reporter& reporter, Fiber& fiber, const Route& route, const edge::HttpRequest& request)
      : Call(reporter, fiber, route, &request, request.headers, /*is_stream=*/false) {}
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  ~Call() {
    fiber_.set_timeline(outer_);
    if (outer_ == nullptr) fiber_.set_client(0);
    if (stream_ != nullptr) stream_->KeepNames();
    const std::optional<absl::StatusCode> handler_error = reporter_.TakeHandlerError(timeline_);
    if (code_ == static_cast<int>(edge::kForwardToShard)) return;  // shard 0 reports it
    if (is_stream_ && !timeline_.subject().has_keys) {
      route_.port.meter.Add(LoadOf(std::nullopt));
      return;
    }
    // The scheduler's time stands still while a handler computes.
    const MonoTime end = reporter_.clock().Monotonic();
    const bool is_slow = reporter_.Count(end - begin_, timeline_);
    const Duration took = end - begin_ - timeline_.totals()[kWaitStage];
    const Outcome outcome = handler_error ? OutcomeOfHandler(*handler_error) : OutcomeAfter(took);
    if (outcome == Outcome::kFailed && !route_.traits.is_poll) reporter_.CountFailure();
    LoadMeter::Request load = LoadOf(took);
    load.is_refused = outcome != Outcome::kAnswered;
    route_.port.meter.Add(load);
    if (is_slow || timeline_.is_sampled()) Report(end, is_slow);
  }

  void SetResponse(int code, size_t bytes) {
    code_ = code;
    response_bytes_ = bytes;
  }
  // The result may outlive the call.
  std::shared_ptr<StreamLoad> BeginStream() {
    stream_ = std::make_shared<StreamLoad>(route_.port.meter, route_.port.streams,
                                           [this] { return LoadOf(std::nullopt); });
    return stream_;
  }

 private:
  using Request = std::variant<const edge::GrpcRequest*, const edge::HttpRequest*>;

  template <typename Headers>
  Call(Reporter& reporter, Fiber& fiber, const Route& route, Request request,
       const Headers& headers, bool is_stream)
      : reporter_(reporter),
        fiber_(fiber),
        outer_(fiber.timeline()),
        route_(route),
        request_(request),
        begin_(fiber.scheduler().now()),
        sampling_(reporter.is_tracing() ? reporter.Sample(headers) : nullptr),
        is_stream_(is_stream),
        timeline_(reporter.clock(), sampling_ != nullptr && sampling_->context.is_sampled) {
    fiber.set_timeline(&timeline_);
    // For HTTP/1, and for calls that a client thread has forwarded.
    const auto peer_of = [](const auto* any) { return std::string_view(any->peer); };
    if (fiber.client() == 0) fiber.set_client(fiber::ClientAt(std::visit(peer_of, request)));
  }

  int CancelledCode(MonoTime end) const {
    const auto* const grpc = std::get_if<const edge::GrpcRequest*>(&request_);
    if (grpc == nullptr) return kClientClosedRequest;
    return static_cast<int>(end >= (*grpc)->deadline ? edge::GrpcCode::kDeadlineExceeded
                                                     : edge::GrpcCode::kCancelled);
  }

  // `took` leaves out the time that the client asked to wait, as for a lock.
  Outcome OutcomeAfter(Duration took) const {
    Outcome outcome = std::holds_alternative<const edge::HttpRequest*>(request_)
                          ? OutcomeOfHttp(code_)
                          : OutcomeOfGrpc(static_cast<edge::GrpcCode>(code_));
    // A stream goes at its client's pace.
    if (fiber_.cancelled() && !is_stream_) outcome = Outcome::kTimedOut;
    if (outcome != Outcome::kTimedOut) return outcome;
    return took < kFailingTimeoutMin ? Outcome::kAnswered : Outcome::kFailed;
  }

  LoadMeter::Request LoadOf(std::optional<Duration> took) const {
    const runtime::Timeline::Subject& subject = timeline_.subject();
    LoadMeter::Request load{.method = route_.name,
                            .client = subject.user.text(),
                            .client_kind = subject.user.is_truncated() ? kCutUserName : kUserName,
                            .key_kind = route_.traits.key_kind,
                            .bytes = response_bytes_,
                            .took = took,
                            .is_poll = route_.traits.is_poll};
    if (subject.has_keys) load.key = subject.key.text();
    std::string_view peer;
    if (const auto* const grpc = std::get_if<const edge::GrpcRequest*>(&request_)) {
      const std::string_view message((*grpc)->message.data(), (*grpc)->message.size());
      peer = (*grpc)->peer;
      load.bytes += message.size();
      // A client ends most streams by cancelling them.
      load.has_failed = code_ != 0 || (took && fiber_.cancelled());
      if (route_.is_generic && route_.port.namer) {
        if (const std::string_view name = route_.port.namer(message); !name.empty())
          load.method = name;
      }
    } else if (const auto* const http = std::get_if<const edge::HttpRequest*>(&request_)) {
      peer = (*http)->peer;
      load.bytes += (*http)->body.size();
      load.has_failed = code_ >= 400 || fiber_.cancelled();
    }
    if (load.client.empty()) {
      load.client = peer.starts_with("unix:") ? "unix" : edge::WithoutPort(peer);
      load.client_kind = kAddressName;
    }
    return load;
  }

  void KeepSlow(const RequestReport& report) const {
    std::array<Duration, runtime::kStageCount> stages = timeline_.totals();
    const Duration took = report.end - report.begin - std::exchange(stages[kWaitStage], {});
    Duration other = took;
    for (const Duration stage : stages) other -= stage;
    const auto longest = static_cast<size_t>(std::ranges::max_element(stages) - stages.begin());
    const LoadMeter::Request load = LoadOf(took);
    SlowRequest slow{.end = report.end,
                     .micros = static_cast<uint64_t>(took / Microseconds(1)),
                     .bytes = load.bytes + (stream_ != nullptr ? stream_->bytes() : 0),
                     .method = std::string(load.method.substr(0, kMethodBytesMax)),
                     .address = std::string(report.client.substr(0, kClientBytesMax)),
                     .code = CodeName(report),
                     .stage = stages[longest] > other
                                  ? StageName(static_cast<runtime::Stage>(longest))
                                  : "other"};
    if (load.client_kind != kAddressName) slow.user.assign(1, load.client_kind).append(load.client);
    if (load.key) slow.key.assign(1, load.key_kind).append(*load.key);
    route_.port.meter.AddSlow(slow);
  }

  [[gnu::noinline]] void Report(MonoTime end, bool is_slow) const {
    RequestReport report = std::visit(
        [this](const auto* request) { return ReportOf(route_.port.group, *request); }, request_);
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
    if (is_slow) KeepSlow(report);
  }

  Reporter& reporter_;
  Fiber& fiber_;
  runtime::Timeline* const outer_;
  const Route& route_;
  const Request request_;
  const MonoTime begin_;
  const std::unique_ptr<Sampling> sampling_;
  const bool is_stream_;
  int code_ = 0;
  size_t response_bytes_ = 0;
  std::shared_ptr<StreamLoad> stream_;
  runtime::Timeline timeline_;
};

class RequestMonitor::HttpService final : public edge::HttpHandler {
 public:
  HttpService(Reporter& reporter, Port& port, std::unique_ptr<edge::HttpHandler> service)
      : reporter_(reporter), port_(port), service_(std::move(service)) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    const Route route(port_, RouteOf(request));
    __attribute__((uninitialized)) Call call(reporter_, fiber, route, request);
    edge::HttpResponse response = service_->Handle(fiber, request);
    call.SetResponse(response.status, response.body.size());
    if (!response.more) return response;
    response.more = [load = call.BeginStream(), more = std::move(response.more)](Fiber& own) {
      std::optional<std::string> piece = more(own);
      if (piece) load->Add(piece->size());
      return piece;
    };
    return response;
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return service_->Refuse(refusal);
  }

 private:
  Reporter& reporter_;
  Port& port_;
  const std::unique_ptr<edge::HttpHandler> service_;
};

RequestMonitor::RequestMonitor(runtime::Environment& environment, runtime::Network& network,
                               const Options& options)
    : reporter_(std::make_unique<Reporter>(environment, network, options)) {}

RequestMonitor::~RequestMonitor() = default;

void RequestMonitor::Observe(GroupId group, edge::GrpcRegistry& registry) {
  for (const auto& [name, method] : registry.methods()) {
    const Route route(PortOf(group), name);
    const auto unary = [this, route](Fiber& fiber, const edge::GrpcRequest& request,
                                     std::string* response, const edge::UnaryHandler& next) {
      __attribute__((uninitialized))
      Call call(*reporter_, fiber, route, request, /*is_stream=*/false);
      edge::GrpcStatus status = next(fiber, request, response);
      call.SetResponse(static_cast<int>(status.code), response->size() + request.room.sent_bytes());
      return status;
    };
    const auto streaming = [this, route](Fiber& fiber, const edge::GrpcRequest& request,
                                         edge::GrpcServerStream& stream,
                                         const edge::StreamHandler& next) {
      __attribute__((uninitialized))
      Call call(*reporter_, fiber, route, request, /*is_stream=*/true);
      CountedStream counted(stream, call.BeginStream());
      edge::GrpcStatus status = next(fiber, request, counted);
      call.SetResponse(static_cast<int>(status.code), 0);
      return status;
    };
    registry.Intercept(name, unary, streaming);
  }
}

std::unique_ptr<edge::HttpHandler> RequestMonitor::Observe(
    GroupId group, std::unique_ptr<edge::HttpHandler> service) {
  return std::make_unique<HttpService>(*reporter_, PortOf(group), std::move(service));
}

RequestMonitor::Port& RequestMonitor::PortOf(GroupId group) {
  std::unique_ptr<Port>& port = ports_[group];
  if (port == nullptr) port = std::make_unique<Port>(Port{group});
  return *port;
}

void RequestMonitor::NameMethods(GroupId group, MethodNamer namer) {
  PortOf(group).namer = std::move(namer);
}

void RequestMonitor::DescribeMethods(GroupId group, std::string_view prefix, MethodTraits traits) {
  PortOf(group).traits_by_prefix[std::string(prefix)] = traits;
}

void RequestMonitor::NoteHandlerError(const Fiber& fiber, absl::StatusCode code) {
  if (fiber.timeline() != nullptr) reporter_->NoteHandlerError(*fiber.timeline(), code);
}

std::map<GroupId, Tally> RequestMonitor::TakeTallies() {
  std::map<GroupId, Tally> tallies;
  for (const auto& [group, port] : ports_) {
    for (StreamLoad* const stream : port->streams) stream->Report();
    tallies.emplace(group, port->meter.Take());
  }
  return tallies;
}

void RequestMonitor::Log(std::map<GroupId, Tally> tallies) {
  for (auto& [group, tally] : tallies) LoadLogOf(group).Add(std::move(tally));
}

LoadLog& RequestMonitor::LoadLogOf(GroupId group) {
  return load_logs_.try_emplace(group, reporter_->clock().Monotonic()).first->second;
}

void RequestMonitor::Flush(Fiber& fiber, MonoTime deadline) { reporter_->Flush(fiber, deadline); }

RequestTotals RequestMonitor::totals() const { return reporter_->totals(); }

void RequestMonitor::WriteMetrics(edge::MetricText& text, RequestTotals others) const {
  reporter_->WriteMetrics(text, others);
}

void RequestTotals::Add(const RequestTotals& other) {
  requests += other.requests;
  slow_requests += other.slow_requests;
  failed_requests += other.failed_requests;
  for (size_t i = 0; i < stage_ns.size(); ++i) stage_ns[i] += other.stage_ns[i];
  exported_spans += other.exported_spans;
  dropped_spans += other.dropped_spans;
  queued_span_bytes += other.queued_span_bytes;
}

}  // namespace lockstep::telemetry
