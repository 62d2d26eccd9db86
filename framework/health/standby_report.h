// StandbyReport: what a standby's member answers to GET /standby. It has none of the data.
#ifndef LOCKSTEP_FRAMEWORK_HEALTH_STANDBY_REPORT_H_
#define LOCKSTEP_FRAMEWORK_HEALTH_STANDBY_REPORT_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/edge/metric_text.h"

namespace lockstep::health {

inline constexpr char kStandbyPath[] = "/standby";

// framework/backups/standby/standby.h explains the fields.
struct StandbyReport final {
  // DATA_LOSS: it is no such report.
  static absl::StatusOr<StandbyReport> Parse(const std::string& json);
  std::string ToJson() const;

  std::string name;
  uint64_t standby = 0;
  uint64_t history = 0;
  uint64_t members = 0;
  std::string phase;
  bool has_archive = false;
  bool is_current = false;
  WallTime until;
  Duration lag{0};
  std::string problem;  // its kind; the log has the details
  // Only from a standby of etcd: where its hash last equalled etcd's, or 0.
  std::optional<int64_t> hash_revision{};
};

void WriteStandbyMetrics(const StandbyReport& report, edge::MetricText& text);

}  // namespace lockstep::health

#endif  // LOCKSTEP_FRAMEWORK_HEALTH_STANDBY_REPORT_H_
