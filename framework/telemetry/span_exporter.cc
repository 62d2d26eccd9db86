#include "framework/telemetry/span_exporter.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/tunable.h"

namespace lockstep::telemetry {
namespace {

constexpr limits::Tunable<size_t> kQueueBytesMax{"tracing.queue_bytes", size_t{4} << 20, 2048,
                                                 16384};
constexpr limits::Tunable<size_t> kBatchBytes{"tracing.batch_bytes", size_t{256} << 10, 1, 2048};
constexpr Duration kBatchDelay = Milliseconds(200);
constexpr Duration kExportTimeout = Seconds(5);
constexpr Duration kFlushTimeout = Seconds(1);
constexpr Duration kBackoffMin = Milliseconds(250);
constexpr Duration kBackoffMax = Seconds(4);
constexpr Duration kWarningInterval = Seconds(60);
constexpr size_t kReasonBytesMax = 256;
constexpr size_t kResponseBytesMax = size_t{64} << 10;

bool IsSafeToRetry(const edge::GrpcResult& result) {
  return result.outcome == edge::GrpcOutcome::kNeverSent ||
         (result.outcome == edge::GrpcOutcome::kAnswered &&
          result.code == edge::GrpcCode::kUnavailable);
}

}  // namespace

SpanExporter::SpanExporter(fiber::Scheduler& scheduler, runtime::Network& network,
                           runtime::Trace& trace, TracingOptions options)
    : scheduler_(scheduler),
      network_(network),
      trace_(trace),
      options_(std::move(options)),
      next_warning_(scheduler.now()),
      sender_(scheduler) {
  sender_.Spawn("tracing.export", [this](Fiber& fiber) { Run(fiber); });
}

void SpanExporter::Add(const SpanBatch& spans) {
  if (counts_.queued_bytes + spans.bytes.size() > kQueueBytesMax()) {
    counts_.dropped += spans.count;
    return OnFailure("the queue is full, because the collector does not keep up");
  }
  if (queue_.empty() || queue_.back().bytes.size() >= kBatchBytes()) {
    if (!queue_.empty()) queue_.back().bytes.shrink_to_fit();
    queue_.emplace_back();
    work_.WakeOne();
  }
  queue_.back().bytes += spans.bytes;
  queue_.back().count += spans.count;
  counts_.queued_bytes += spans.bytes.size();
}

void SpanExporter::Flush(Fiber& fiber, MonoTime deadline) {
  is_flushing_ = true;
  work_.WakeOne();
  deadline = std::min(deadline, fiber.now() + kFlushTimeout);
  while (counts_.queued_bytes > 0 && progress_.Wait(fiber, deadline)) {
  }
}

void SpanExporter::Run(Fiber& fiber) {
  for (Duration backoff = kBackoffMin;;) {
    while (queue_.empty()) work_.Wait(fiber);
    if (queue_.size() == 1 && !is_flushing_) work_.Wait(fiber, fiber.now() + kBatchDelay);
    if (ExportFirst(fiber)) {
      backoff = kBackoffMin;
      continue;
    }
    // A connection that hangs would keep its unsent bytes.
    channel_.reset();
    fiber.SleepFor(backoff);
    backoff = std::min(2 * backoff, kBackoffMax);
  }
}

bool SpanExporter::ExportFirst(Fiber& fiber) {
  if (base::AreCostlyChecksOn()) {
    size_t queued = 0;
    for (const SpanBatch& one : queue_) queued += one.bytes.size();
    CHECK_EQ(counts_.queued_bytes, queued);
  }
  SpanBatch batch = std::move(queue_.front());
  queue_.pop_front();
  if (!channel_) {
    edge::GrpcChannelOptions options;
    options.limits.message_bytes_max = kResponseBytesMax;
    channel_.emplace(scheduler_, network_, options_.collector, options);
  }
  const std::string request = EncodeExportRequest(
      {{"service.name", options_.service_name}, {"service.instance.id", options_.instance_id}},
      batch);
  const edge::GrpcResult result =
      channel_->Call(fiber, kExportMethod, request, {fiber.now() + kExportTimeout});
  if (!result.ok()) OnFailure(absl::StrCat(edge::GrpcCodeName(result.code), ": ", result.message));
  if (IsSafeToRetry(result)) {
    queue_.push_front(std::move(batch));
    return false;
  }
  const uint64_t lost =
      result.ok() ? std::min(RejectedSpans(result.response), batch.count) : batch.count;
  counts_.exported += batch.count - lost;
  counts_.dropped += lost;
  counts_.queued_bytes -= batch.bytes.size();
  progress_.WakeAll();
  if (result.ok() && lost > 0) OnFailure("the collector rejected spans; see its log");
  if (lost == 0 && queue_.size() <= 1) OnSuccess();
  return result.ok();
}

void SpanExporter::OnFailure(const std::string& reason) {
  if (is_outage_logged_ || scheduler_.now() < next_warning_) return;
  is_outage_logged_ = true;
  next_warning_ = scheduler_.now() + kWarningInterval;
  trace_.Emit(runtime::TraceLevel::kWarning, "tracing.export_failed",
              {{"collector", options_.collector},
               {"reason", reason.substr(0, kReasonBytesMax)},
               {"advice",
                "requests are served, but spans may be lost: check that "
                "--distributed-tracing-address accepts OTLP over gRPC without TLS"}});
}

void SpanExporter::OnSuccess() {
  if (!std::exchange(is_outage_logged_, false)) return;
  trace_.Emit(runtime::TraceLevel::kInfo, "tracing.export_resumed",
              {{"collector", options_.collector}, {"dropped_spans", counts_.dropped}});
}

}  // namespace lockstep::telemetry
