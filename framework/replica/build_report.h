// BuildReport: what replicas tell each other while they may run different programs (build_check.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_BUILD_REPORT_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_BUILD_REPORT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/raft/types.h"
#include "framework/replica/outcome_records.h"

namespace lockstep::replica {

// For each voter that is out of contact, the last index of the log when the contact ended.
using CutOffs = std::map<NodeId, raft::Index>;

// The end of the log after an unclean stop. The previous process may have answered the commands up
// to there and lost their outcomes.
struct UnverifiedLog final {
  bool Has(raft::Index entry_index, raft::Term entry_term) const {
    return entry_index <= index && entry_term <= term;
  }

  raft::Index index;  // 0: there is no such log
  raft::Term term;
  bool is_refused = false;  // that process had another build (replay_check.h)

  bool operator==(const UnverifiedLog&) const = default;
};

struct BuildReport final {
  bool Remembers(raft::Index index) const { return kept_from <= index && index < kept_end; }
  bool Keeps(raft::Index index) const { return has_state && Remembers(index); }
  bool WillApplyWith(uint64_t wanted) const { return has_state && !is_held && build == wanted; }
  bool FetchesStateWith(uint64_t wanted) const { return fetches_state && build == wanted; }

  uint64_t build = 0;          // of the sender; 0: it takes no part in the check
  uint64_t group_build = 0;    // as the sender has applied it
  bool has_state = false;      // the sender's state is current and has not diverged
  bool fetches_state = false;  // it has given up its state, but still knows its claims
  bool is_held = false;        // it applies nothing for now (entry_hold.h)
  bool differs = false;        // it has the receiver's build, and has computed another outcome
  raft::Index applied;
  // The sender has the outcomes of the entries in [kept_from, kept_end), even without a state.
  raft::Index kept_from;
  raft::Index kept_end;
  raft::Index own_from;  // its present process has computed those from this index on
  Duration age{};        // of that process's replica
  CutOffs cut_offs;
  UnverifiedLog unverified;
  raft::Index last_claim;   // in the sender's state or log (build_claims.h)
  raft::Term last_term;     // of its log
  raft::Index wanted_from;  // above 0, the sender asks for a report with outcomes from there on
  uint64_t request = 0;     // numbers that request
  uint64_t answered = 0;    // of a leader that grants leases: the receiver's latest request
  raft::Index first;        // of `outcomes`
  std::vector<EntryOutcome> outcomes;

  bool operator==(const BuildReport&) const = default;
};

// The bytes travel as the `keys` of a wire::StateReport without hashes.
std::string EncodeBuildReport(const BuildReport& report);
// Nothing if the bytes are malformed, or something else.
std::optional<BuildReport> DecodeBuildReport(std::string_view bytes);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_BUILD_REPORT_H_
