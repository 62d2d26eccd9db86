// What a node reports about its requests. Set NodeOptions::telemetry to it.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_OPTIONS_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "framework/base/time.h"
#include "framework/runtime/network.h"
#include "framework/runtime/trace.h"

namespace lockstep::telemetry {

inline constexpr Duration kSlowRequest = Milliseconds(300);
inline constexpr uint32_t kSampleAll = 1'000'000;

struct HttpCollector;

struct TracingOptions final {
  runtime::Address collector{};  // accepts OTLP over gRPC, without TLS
  std::string service_name{};
  std::string instance_id{};  // default: the member's id in hex
  // For requests without a valid traceparent header. The others follow its sampled flag.
  uint32_t samples_per_million = 0;
  // The server sets it for a collector that takes OTLP over HTTP. `collector` then only names it.
  std::shared_ptr<const HttpCollector> http{};
};

struct Options final {
  // A request that takes longer is logged.
  Duration slow_request = kSlowRequest;
  std::optional<TracingOptions> tracing{};
  // Sets the log level of all shards, if one is given, and returns the level in effect. Called on
  // shard 0. Without it, the level cannot be changed at run time.
  std::function<runtime::TraceLevel(std::optional<runtime::TraceLevel>)> log_level{};
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_OPTIONS_H_
