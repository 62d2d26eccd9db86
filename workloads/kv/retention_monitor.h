// RetentionMonitor: nothing that is younger than the retention is compacted without being asked.
#ifndef LOCKSTEP_WORKLOADS_KV_RETENTION_MONITOR_H_
#define LOCKSTEP_WORKLOADS_KV_RETENTION_MONITOR_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "checkers/violation.h"
#include "framework/base/time.h"

namespace lockstep::kv {

// A state is old since the next revision was written, which was not before that write was called.
// Ages are measured in true time; nodes measure on their own clocks, which may be fast.
//
// A value; nothing here suspends.
class RetentionMonitor final {
 public:
  explicit RetentionMonitor(Duration retention) : retention_(retention) {}

  // A write that was called then has got this revision.
  void OnWritten(int64_t called_ns, int64_t revision) { writes_.push_back({called_ns, revision}); }
  // A client wants everything before it to be compacted.
  void OnAsked(int64_t revision) { asked_ = std::max(asked_, revision); }
  // A read of the state at that revision has just been refused as compacted.
  std::optional<checkers::Violation> Check(int64_t now_ns, int64_t drift_ppm, int64_t revision,
                                           const std::string& what) const;

 private:
  struct Write final {
    int64_t called_ns = 0;
    int64_t revision = 0;
  };

  Duration retention_;
  std::vector<Write> writes_;
  int64_t asked_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_RETENTION_MONITOR_H_
