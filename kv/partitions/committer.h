// Committer: commits a transaction in one replicated round, in one partition or in several.
//
// All parts go out at once. If all vote yes, the transaction is committed and the client is told. A
// part whose answer is missing is settled, never sent again.
#ifndef LOCKSTEP_KV_PARTITIONS_COMMITTER_H_
#define LOCKSTEP_KV_PARTITIONS_COMMITTER_H_

#include "absl/status/statusor.h"
#include "framework/runtime/random.h"
#include "kv/partitions/concluder.h"
#include "kv/partitions/counts.h"
#include "kv/partitions/partitions.h"
#include "kv/partitions/reader.h"
#include "kv/partitions/settler.h"

namespace lockstep::ranges {

class Committer final {
 public:
  // All of it is borrowed.
  struct Parts final {
    Partitions& partitions;
    Settler& settler;
    Concluder& concluder;
    Reader& reader;
    GatewayCounts& counts;
    runtime::Random& random;
  };

  explicit Committer(const Parts& parts) : parts_(parts) {}

  // DEADLINE_EXCEEDED: the outcome is unknown. With any other error nothing happened. Suspends.
  absl::Status Commit(Fiber& fiber, v1::CommitRequest request, MonoTime deadline,
                      v1::CommitResponse& response);

 private:
  class Attempt;

  Parts parts_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_COMMITTER_H_
