// ProcessFigures: what the operating system says of this process, for monitors.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MONITORING_PROCESS_FIGURES_H_
#define LOCKSTEP_FRAMEWORK_NODE_MONITORING_PROCESS_FIGURES_H_

#include <cstdint>

namespace lockstep::replica {

// A value.
struct ProcessFigures final {
  int64_t cpu_ms = 0;     // of all threads, user and system
  int64_t started_s = 0;  // since the Unix epoch
  uint64_t resident_bytes = 0;
  uint64_t virtual_bytes = 0;
  uint64_t open_files = 0;      // descriptors of any kind
  uint64_t open_files_max = 0;  // the process's limit
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MONITORING_PROCESS_FIGURES_H_
