// FilePurger: purges this member's files after users were erased (user_erasure.h).
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_FILE_PURGER_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_FILE_PURGER_H_

#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/runtime/environment.h"
#include "lockstep/group.h"
#include "lockstep/health.h"

namespace lockstep::docs {

// What is due is part of the replicated state, so a member also purges after a crash, a long
// absence or a snapshot. Borrows the environment.
class FilePurger final {
 public:
  FilePurger(Group group, runtime::Environment& environment)
      : group_(std::move(group)), environment_(environment) {}

  // Each needs its own fiber, so that a long purge does not hold up the other members. They never
  // return.
  void ReportSeen(Fiber& fiber);
  void Run(Fiber& fiber);
  // Reports a purge that has failed.
  void Examine(std::vector<Condition>& conditions) const;

 private:
  // See ReadPurgeDue.
  struct Due final {
    int64_t seen = 0;
    int64_t purge = 0;
    int64_t settled = 0;
  };

  absl::StatusOr<Due> ReadDue(Fiber& fiber);
  Due AwaitDue(Fiber& fiber, int64_t Due::*step);
  void Report(Fiber& fiber, const Due& done);

  const Group group_;
  runtime::Environment& environment_;
  absl::Status failure_;  // of the last purge
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_FILE_PURGER_H_
