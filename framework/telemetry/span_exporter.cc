#include "framework/telemetry/span_exporter.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/base/tunable.h"
#include "framework/edge/http/retry_policy.h"

namespace lockstep::telemetry {
namespace {

constexpr limits::Tunable<size_t> kQueueBytesMax{"tracing.queue_bytes", size_t{4} << 20, 2048,
                                                 16384};
constexpr limits::Tunable<size_t> kBatchBytes{"tracing.batch_bytes", size_t{256} << 10, 1, 2048};
constexpr Duration kBatchDelay = Milliseconds(200);
constexpr Duration kFlushTimeout = Seconds(1);
constexpr Duration kBackoffMax = Seconds(4);
constexpr Duration kWarningInterval = Seconds(60);
constexpr size_t kReasonBytesMax = 256;

}  // namespace

SpanExporter::SpanExporter(const edge::TlsDevices& devices, TracingOptions options)
    : scheduler_(devices.scheduler),
      trace_(devices.trace),
      options_(std::move(options)),
      next_warning_(scheduler_.now()),
      collector_(devices, options_),
      sender_(scheduler_) {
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
  for (edge::Backoff backoff(kBackoffMax, base::Checksum64(options_.instance_id));;) {
    while (queue_.empty()) work_.Wait(fiber);
    if (queue_.size() == 1 && !is_flushing_) work_.Wait(fiber, fiber.now() + kBatchDelay);
    const CollectorClient::Result result = ExportFirst(fiber);
    if (!result.failure) {
      backoff.Reset();
      continue;
    }
    fiber.SleepFor(
        std::max(backoff.After(absl::UnavailableError(*result.failure)), result.retry_after));
  }
}

CollectorClient::Result SpanExporter::ExportFirst(Fiber& fiber) {
  if (base::AreCostlyChecksOn()) {
    size_t queued = 0;
    for (const SpanBatch& one : queue_) queued += one.bytes.size();
    CHECK_EQ(counts_.queued_bytes, queued);
  }
  SpanBatch batch = std::move(queue_.front());
  queue_.pop_front();
  CollectorClient::Result result =
      collector_.Export(fiber, EncodeExportRequest({{"service.name", options_.service_name},
                                                    {"service.instance.id", options_.instance_id}},
                                                   batch));
  if (result.failure) OnFailure(*result.failure);
  if (result.should_retry) {
    queue_.push_front(std::move(batch));
    return result;
  }
  const uint64_t lost =
      result.failure ? batch.count : std::min(RejectedSpans(result.response), batch.count);
  counts_.exported += batch.count - lost;
  counts_.dropped += lost;
  counts_.queued_bytes -= batch.bytes.size();
  progress_.WakeAll();
  if (!result.failure && lost > 0) OnFailure("the collector rejected spans; see its log");
  if (lost == 0 && queue_.size() <= 1) OnSuccess();
  return result;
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
                "--distributed-tracing-address is HOST:PORT for OTLP over gRPC without TLS, or a "
                "URL such as https://HOST:4318/v1/traces for OTLP over HTTP"}});
}

void SpanExporter::OnSuccess() {
  if (!std::exchange(is_outage_logged_, false)) return;
  trace_.Emit(runtime::TraceLevel::kInfo, "tracing.export_resumed",
              {{"collector", options_.collector}, {"dropped_spans", counts_.dropped}});
}

}  // namespace lockstep::telemetry
