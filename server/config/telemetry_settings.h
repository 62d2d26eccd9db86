// The flags of the slow request log and of tracing. They have etcd's names.
#ifndef LOCKSTEP_SERVER_CONFIG_TELEMETRY_SETTINGS_H_
#define LOCKSTEP_SERVER_CONFIG_TELEMETRY_SETTINGS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/telemetry/options.h"
#include "lockstep/setting.h"
#include "server/config/host_inputs.h"

namespace lockstep::server {

// As typed.
struct TelemetrySettings final {
  Duration slow_request{0};  // 0: the default
  bool enables_tracing = false;
  std::string collector;  // "": localhost:4317
  std::string service_name;
  std::string instance_id;
  int64_t sampling_rate = 0;
};

std::vector<Setting> TelemetryTable(TelemetrySettings& settings);
// INVALID_ARGUMENT names the flag.
absl::StatusOr<telemetry::Options> TelemetryOptionsOf(TelemetrySettings settings,
                                                      const HostInputs& host);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_TELEMETRY_SETTINGS_H_
