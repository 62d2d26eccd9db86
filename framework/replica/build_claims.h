// A claim is how a leader takes over entries that another build should have applied. It names the
// leader's build (group_build.h), and also gives that build the entries before it, from some index
// on. The leader stores none of them until the claim is committed. So every later leader knows who
// decides them, even if this one answers a client and is never seen again.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_BUILD_CLAIMS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_BUILD_CLAIMS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/fiber/scheduler.h"
#include "framework/machine/ordered_store.h"
#include "framework/raft/raft.h"

namespace lockstep::replica {

struct BuildClaim final {
  bool Covers(raft::Index entry) const { return from <= entry && entry < index; }

  uint64_t build = 0;
  raft::Index from;
  raft::Index index;  // of the claim itself
  raft::Term term;
};

// A command of EnvelopeKind::kAgree. If it reaches the log in another term, it only names the
// build.
std::string BuildClaimCommand(uint64_t build, raft::Index from, raft::Term term);
bool HasBuildClaimCommand(const raft::Payload& payload);
// If the entry is a claim, stores its index. Its session does not matter.
void RecordBuildClaim(const raft::Entry& entry, machine::StoreTransaction& store);

// The claims that one replica knows. Only Load suspends.
class BuildClaims final {
 public:
  absl::Status Load(Fiber& fiber, const machine::StoreView& view);
  // Reads what is new in the log. The other methods answer as of the last call.
  void Follow(const raft::Raft& log);

  // The index of the last claim in the state or the log, or 0.
  raft::Index last_index() const { return unapplied_.empty() ? applied_ : unapplied_.back().index; }
  // In the order of the log, also uncommitted ones. Of two that cover an entry, the later counts.
  const std::vector<BuildClaim>& unapplied() const { return unapplied_; }

 private:
  raft::Index applied_;
  std::vector<BuildClaim> unapplied_;
  raft::Index read_index_;
  raft::Term read_term_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_BUILD_CLAIMS_H_
