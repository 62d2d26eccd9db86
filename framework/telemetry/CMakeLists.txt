lockstep_library(telemetry
  SOURCES log_level.cc otlp.cc request_monitor.cc request_report.cc span_exporter.cc trace_context.cc
  HEADERS log_level.h options.h otlp.h request_monitor.h request_report.h span_exporter.h trace_context.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_edge lockstep_metrics
  LIBS absl::status absl::statusor absl::strings)
