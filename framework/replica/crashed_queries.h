// CrashedQueries: keeps a client that retries a crashing query from killing this member each time.
//
// A query changes nothing, so each replica decides alone. The first crash may have had another
// cause, and refuses the same request for a minute. The second refuses it until the program
// changes. Handlers that run outside both Query and Apply are refused in a similar way.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_CRASHED_QUERIES_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_CRASHED_QUERIES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/machine/apply_step.h"
#include "framework/machine/query_identity.h"
#include "framework/machine/state_machine.h"
#include "framework/replica/crash_file.h"
#include "framework/runtime/trace.h"

namespace lockstep::replica {

// Whether this is the refusal of a query. Also if it has passed through another node.
bool IsCrashedQuery(const absl::Status& status);

// The group in the records of handlers that run before a request reaches a group.
inline constexpr GroupId kBeforeAnyGroup{0};

// Borrows the machine and the file. Each may be null.
class CrashedQueries final {
 public:
  CrashedQueries(GroupId group, machine::StateMachine* machine, CrashFile* file, uint64_t program)
      : group_(group), machine_(machine), file_(file), program_(program) {}

  // REQUIRES: the file has only records of this program.
  void Load(MonoTime now, runtime::Trace& trace);
  // StateMachine::Query. INTERNAL: the request is refused. REQUIRES: there is a machine.
  absl::StatusOr<std::string> Run(Fiber& fiber, std::string_view request,
                                  const machine::StoreView& view);
  // Runs a handler. INTERNAL: this step has crashed the program, even if only once.
  absl::Status RunStep(Fiber& fiber, const machine::Step& step, absl::FunctionRef<void()> handler);
  // The same for a handler that may read more than its input. It is refused as a query is.
  absl::Status RunImpureStep(Fiber& fiber, const machine::Step& step,
                             absl::FunctionRef<void()> handler);
  // As RunStep, but after crashes in two of its steps the handler is refused for all. The leader
  // works through a queue by itself, and each message in it would cost another crash.
  absl::Status RunDutyStep(Fiber& fiber, const machine::Step& step,
                           absl::FunctionRef<void()> handler);

 private:
  class Witness;

  uint64_t CallOf(std::string_view request) const;
  bool IsRefused(uint64_t call, MonoTime now) const;
  // The call has returned, so its crash had another cause.
  void Forgive(uint64_t call);

  const GroupId group_;
  machine::StateMachine* const machine_;
  const machine::QueryIdentity* const identity_ = dynamic_cast<machine::QueryIdentity*>(machine_);
  CrashFile* const file_;
  const uint64_t program_;
  std::map<uint64_t, MonoTime> refused_until_;  // by Culprit::call
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_CRASHED_QUERIES_H_
