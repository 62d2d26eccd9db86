lockstep_library(telemetry
  SOURCES collector_client.cc heavy_hitters.cc load_log.cc load_meter.cc load_report.cc
    log_level.cc otlp.cc request_monitor.cc request_report.cc span_exporter.cc stream_load.cc trace_context.cc
  HEADERS collector_client.h heavy_hitters.h load_log.h load_meter.h load_report.h
    log_level.h options.h otlp.h request_monitor.h request_report.h span_exporter.h stream_load.h trace_context.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_metrics
  LIBS absl::status absl::statusor absl::strings)

# For the readers of a report. A node writes it without the protobuf library.
lockstep_messages(top_proto top)
