// Names the function, and the way out, if a service's function crashes the process on a sample.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SAMPLE_CRASHES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SAMPLE_CRASHES_H_

#include <cstdint>
#include <optional>

#include "framework/replica/crash_report.h"
#include "framework/service/handlers.h"

namespace lockstep::service {

// While it exists, this thread runs the handler's function on a sample. Nothing may suspend.
class RunningSample final {
 public:
  explicit RunningSample(const Handlers::Handler& handler);
  RunningSample(const RunningSample&) = delete;
  RunningSample& operator=(const RunningSample&) = delete;
  ~RunningSample();
};

// While it exists, a crash of the fiber within a RunningSample is explained on stderr.
// REQUIRES: it is a local variable of that fiber.
class SampleCrashReport final : private replica::CrashWitness {
 public:
  SampleCrashReport(Fiber& fiber, Handlers handlers, uint32_t slot);

 private:
  void OnCrash(const raft::Entry* entry, replica::CrashCause cause) override;

  std::optional<replica::CrashReport> report_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SAMPLE_CRASHES_H_
