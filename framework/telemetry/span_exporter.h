// SpanExporter: sends spans to a collector in the background.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_SPAN_EXPORTER_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_SPAN_EXPORTER_H_

#include <cstdint>
#include <deque>
#include <string>

#include "framework/fiber/sync.h"
#include "framework/telemetry/collector_client.h"
#include "framework/telemetry/options.h"
#include "framework/telemetry/otlp.h"

namespace lockstep::telemetry {

// Invariants:
//   1. No request waits for the collector. The queue holds at most 4 MiB; further spans are
//   dropped.
//   2. A batch is sent again only if the collector cannot have taken it, or, over HTTP, if the
//   connection broke before its answer.
//   3. An outage is logged once, and outages at most once a minute.
class SpanExporter final {
 public:
  struct Counts {
    uint64_t exported = 0;
    uint64_t dropped = 0;
    size_t queued_bytes = 0;  // including the batch in flight
  };

  // What `devices` refers to is borrowed.
  SpanExporter(const edge::TlsDevices& devices, TracingOptions options);

  // Queues or drops the spans of one request, all together. Does not suspend.
  void Add(const SpanBatch& spans);
  // For a shutdown: suspends until the queue is empty, but at most for a second.
  void Flush(Fiber& fiber, MonoTime deadline);
  const Counts& counts() const { return counts_; }

 private:
  void Run(Fiber& fiber);
  CollectorClient::Result ExportFirst(Fiber& fiber);
  void OnFailure(const std::string& reason);
  void OnSuccess();

  fiber::Scheduler& scheduler_;
  runtime::Trace& trace_;
  const TracingOptions options_;
  std::deque<SpanBatch> queue_;
  Counts counts_;
  bool is_outage_logged_ = false;
  MonoTime next_warning_;
  bool is_flushing_ = false;
  fiber::WaitQueue work_;
  fiber::WaitQueue progress_;
  CollectorClient collector_;
  fiber::Scope sender_;
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_SPAN_EXPORTER_H_
