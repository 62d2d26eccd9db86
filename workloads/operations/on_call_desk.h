// OnCallDesk: the commands of an operator, in the simulator.
#ifndef LOCKSTEP_WORKLOADS_OPERATIONS_ON_CALL_DESK_H_
#define LOCKSTEP_WORKLOADS_OPERATIONS_ON_CALL_DESK_H_

#include <string>
#include <vector>

#include "client/connection.h"
#include "framework/health/assessment.h"

namespace lockstep::operations {

// Borrows its arguments. The methods suspend.
class OnCallDesk final : private health::Reach {
 public:
  OnCallDesk(client::Connection& cluster, runtime::Clock& clock)
      : cluster_(cluster), clock_(clock) {}

  // `lockstep doctor`, with the endpoints of these pods.
  health::Assessment RunDoctor(Fiber& fiber, const std::vector<size_t>& pods);

  // Runs a command that the doctor has printed, and returns its output. UNIMPLEMENTED: the command
  // only shows something, or is for a host.
  absl::StatusOr<std::string> Run(Fiber& fiber, const std::string& command);

  // A method of lockstep.admin.v1.Admin.
  absl::Status CallAdmin(Fiber& fiber, const std::string& method, const std::string& request);
  // Whether the planner answers, and has a split, merge or move under way or planned.
  bool IsReshaping(Fiber& fiber);
  // `lockstep backup create`. A repair uses it from then on.
  absl::Status TakeBackup(Fiber& fiber);

 private:
  edge::GrpcResult Diagnose(Fiber& fiber, const std::string& endpoint, const std::string& request,
                            Duration extra_time) override;
  absl::Status RemoveMember(Fiber& fiber, const std::string& id, bool is_forced);
  std::string Repair(Fiber& fiber);

  client::Connection& cluster_;
  runtime::Clock& clock_;
  std::string backup_;
};

}  // namespace lockstep::operations

#endif  // LOCKSTEP_WORKLOADS_OPERATIONS_ON_CALL_DESK_H_
