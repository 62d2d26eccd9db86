#include "framework/edge/grpc/grpc_metrics.h"

#include <string>

namespace lockstep::edge {
namespace {

std::string Text(absl::string_view view) { return std::string(view); }

const char* TypeOf(const GrpcMethod& method) {
  if (method.unary != nullptr) return "unary";
  return method.takes_one_message ? "server_stream" : "bidi_stream";
}

}  // namespace

void WriteGrpcMetrics(const GrpcRegistry& registry, MetricText& text) {
  for (const auto& [path, method] : registry.methods()) {
    const size_t slash = path.rfind('/');
    // (In the order in which Go's servers have them.)
    const MetricLabels labels = {{"grpc_method", path.substr(slash + 1)},
                                 {"grpc_service", path.substr(1, slash - 1)},
                                 {"grpc_type", TypeOf(method)}};
    const GrpcCounts& counts = *method.counts;
    text.Counter("grpc_server_started_total", "Calls that began", counts.started, labels);
    text.Counter("grpc_server_msg_received_total", "Messages from clients", counts.received,
                 labels);
    text.Counter("grpc_server_msg_sent_total", "Messages to clients", counts.sent, labels);
    if (counts.times) {
      text.Histogram("grpc_server_handling_seconds", "How long calls took", *counts.times, labels);
    }
    MetricLabels with_code = labels;
    with_code.insert(with_code.begin(), {"grpc_code", ""});
    for (size_t code = 0; code < kGrpcCodeCount; ++code) {
      with_code.front().value = Text(GrpcCodeName(static_cast<GrpcCode>(code)));
      text.Counter("grpc_server_handled_total", "Calls that ended", counts.ended[code], with_code);
    }
  }
}

}  // namespace lockstep::edge
